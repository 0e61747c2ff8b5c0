package dircopy

// The standby asks, and the holder answers. Both send frames: a kind, a length of two bytes, and a body.

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

const frameMax = 60 << 10

type frameKind byte

const (
	listFrame    frameKind = iota + 1 // a question; the answer is a stream with the list, and a summaryFrame
	rsyncFrame                        // a question; a stream in each direction follows
	summaryFrame                      // a summary
	dataFrame                         // a piece of a stream
	endFrame                          // the end of a stream, with rsync's error
	busyFrame                         // the holder makes progress
	failureFrame                      // why the holder gives up
	byeFrame                          // the last frame in each direction
	instantFrame                      // a Wish, and as the answer a Verdict
	checkFrame                        // a question, and a stream with the files that came from the data; the answer is a summary
	patchFrame                        // a question; see patchRequest
	abortFrame                        // why the node gives up a restore
)

type question struct {
	Source  int  `json:"source"`
	Sources int  `json:"sources"`
	Last    bool `json:"last"`
	Instant bool `json:"instant,omitempty"` // the list of the instant, or rsync on its shadow
	Patches bool `json:"patches,omitempty"` // always true; without it, a holder of 0.7.0 reads each young file for its sum
	known        // only for a list
}

type summary struct {
	Stirred bool   `json:"stirred"`         // see walk
	TopTime int64  `json:"top_time"`        // the mtime of the top directory
	Moved   string `json:"moved,omitempty"` // a file of a checkFrame that has changed since the instant
	Key     []byte `json:"key,omitempty"`   // for the sums of blocks
}

var errBadFrame = errors.New("the other node has sent something unexpected")

// talk is one end of the connection. It has one reader at a time.
//
// The connection has no deadlines. So each call of it runs in a goroutine, which is left behind when ctx ends.
type talk struct {
	ctx   context.Context
	conn  io.ReadWriter
	steps atomic.Int64 // grows while the copy makes progress

	search *mappingSearch // only the holder has one
	reader reader

	sending sync.Mutex
	out, in []byte
}

// advance notes progress, and returns an error if the copy must end.
func (t *talk) advance() error {
	t.steps.Add(1)
	if t.ctx.Err() != nil {
		return context.Cause(t.ctx)
	}
	return nil
}

// abandonable returns when work has returned or ctx has ended.
func abandonable(ctx context.Context, work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (t *talk) send(kind frameKind, body []byte) error {
	t.sending.Lock()
	defer t.sending.Unlock()
	if t.ctx.Err() != nil {
		return context.Cause(t.ctx)
	}
	t.out = append(t.out[:0], byte(kind))
	t.out = binary.BigEndian.AppendUint16(t.out, uint16(len(body)))
	t.out = append(t.out, body...)
	return abandonable(t.ctx, func() error {
		_, err := t.conn.Write(t.out)
		return err
	})
}

func sendJSON[T question | summary | Wish | Verdict](t *talk, kind frameKind, value T) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return t.send(kind, body)
}

// fill reads size bytes into t.in. Each piece is progress, because a frame takes long on a slow link.
func (t *talk) fill(size int) error {
	if cap(t.in) < size {
		t.in = make([]byte, size)
	}
	t.in = t.in[:size]
	for rest := t.in; len(rest) > 0; {
		n, err := io.ReadAtLeast(t.conn, rest, 1)
		if err != nil {
			return fmt.Errorf("the connection broke: %w", err)
		}
		rest = rest[n:]
		t.steps.Add(1)
	}
	return nil
}

// receive returns the next frame. Its body is valid until the next call.
func (t *talk) receive() (frameKind, []byte, error) {
	if t.ctx.Err() != nil {
		return 0, nil, context.Cause(t.ctx)
	}
	kind := busyFrame
	err := abandonable(t.ctx, func() error {
		for kind == busyFrame {
			if err := t.fill(3); err != nil {
				return err
			}
			kind = frameKind(t.in[0])
			if err := t.fill(int(binary.BigEndian.Uint16(t.in[1:]))); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return 0, nil, err
	}
	if kind == failureFrame {
		return 0, nil, fmt.Errorf("on the owner: %s", shortLine(string(t.in)))
	}
	if kind == abortFrame {
		return 0, nil, errors.New(shortLine(string(t.in)))
	}
	return kind, t.in, nil
}

func (t *talk) expect(want frameKind) ([]byte, error) {
	kind, body, err := t.receive()
	if err == nil && kind != want {
		return nil, errBadFrame
	}
	return body, err
}

// stream is a sequence of data frames in each direction.
type stream struct {
	*talk
	rest  []byte
	ended bool
}

func (s *stream) Read(p []byte) (int, error) {
	for len(s.rest) == 0 && !s.ended {
		kind, body, err := s.receive()
		if err != nil {
			return 0, err
		}
		if kind != dataFrame && kind != endFrame {
			return 0, errBadFrame
		}
		s.rest, s.ended = body, kind == endFrame
	}
	if s.ended {
		return 0, io.EOF
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

func (s *stream) Write(p []byte) (int, error) {
	for done := 0; done < len(p); done += frameMax {
		if err := s.send(dataFrame, p[done:min(done+frameMax, len(p))]); err != nil {
			return done, err
		}
	}
	return len(p), nil
}
