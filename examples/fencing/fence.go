package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// errFenced means that a newer instance has stored its mark (see fence). The
// write was not stored, and this instance can never write again.
var errFenced = errors.New("refused: a newer instance has raised the fence")

// fence keeps old instances from writing to a stream. Each instance publishes a mark on one subject
// of the stream. Only the instance with the last mark may write.
//
// Every write names the sequence of this instance's mark. The server
// stores the write only if that mark is still the last one. It compares and stores in one step, so
// no other write can come between.
type fence struct {
	js      jetstream.JetStream
	stream  jetstream.Stream
	subject string
	seq     uint64 // sequence of this instance's mark
}

// mark is the content of a message on the fence.
type mark struct {
	Epoch uint64 `json:"epoch"`
	Node  string `json:"node"`
	ID    string `json:"id"` // random, new for each call of raiseFence
}

// raiseFence stores m as the new mark, or returns errFenced if the last mark has a
// higher epoch. Call raiseFence only once per instance, even after a refusal. A mark
// with the same epoch is replaced. Such a mark comes from before a restart on
// the same node, and the old process must not write any more.
func raiseFence(ctx context.Context, js jetstream.JetStream, s jetstream.Stream, subject string, m mark) (*fence, error) {
	f := &fence{js: js, stream: s, subject: subject}
	m.ID = rand.Text()
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	for {
		last, seq, err := f.last(ctx)
		if err != nil {
			return nil, err
		}
		if last.ID == m.ID {
			f.seq = seq // our mark was stored, but the answer was lost, and the server refused the repeat
			return f, nil
		}
		if last.Epoch > m.Epoch {
			return nil, fmt.Errorf("%w (epoch %d at %s, this is %d)", errFenced, last.Epoch, last.Node, m.Epoch)
		}
		f.seq, err = f.store(ctx, subject, text, jetstream.WithExpectLastSequencePerSubject(seq))
		if !errors.Is(err, errFenced) {
			return f, err
		}
		// Another instance has just stored a mark. Read the new mark.
	}
}

// last reads the last mark from the stream's leader. The answer may be out of date. Then the server
// refuses the compare-and-set on its sequence.
func (f *fence) last(ctx context.Context) (m mark, seq uint64, err error) {
	var msg *jetstream.RawStreamMsg
	err = retryUntilSuccess(ctx, func(once context.Context) error {
		msg, err = f.stream.GetLastMsgForSubject(once, f.subject)
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			msg, err = &jetstream.RawStreamMsg{Data: []byte("{}")}, nil
		}
		return err
	})
	if err != nil {
		return m, 0, fmt.Errorf("read the fence: %w", err)
	}
	return m, msg.Sequence, json.Unmarshal(msg.Data, &m)
}

// retryUntilSuccess calls try() until it succeeds or ctx ends. try() must change nothing. A failover of
// the app often comes with a new leader of the stream, so some attempts fail.
func retryUntilSuccess(ctx context.Context, try func(once context.Context) error) error {
	for {
		once, cancel := context.WithTimeout(ctx, answerMax)
		err := try(once)
		cancel()
		if err == nil || !sleep(ctx, silentPause) {
			return err
		}
	}
}

// write stores a message if this instance's mark is still the last one. Otherwise it returns
// errFenced.
func (f *fence) write(ctx context.Context, subject string, data []byte) error {
	_, err := f.store(ctx, subject, data, jetstream.WithExpectLastSequenceForSubject(f.seq, f.subject))
	return err
}

// Pauses and timeouts for retries.
const (
	busyPause   = 5 * time.Millisecond   // after the server was busy with another conditional write
	silentPause = 100 * time.Millisecond // after the server did not answer
	answerMax   = 2 * time.Second        // timeout for one answer
)

// store sends a message until it knows whether the message was stored, or until ctx ends. A message
// without an answer may have been stored. So store sends it again with the same id, and the server
// does not store it twice.
func (f *fence) store(ctx context.Context, subject string, data []byte, expect jetstream.PublishOpt) (seq uint64, err error) {
	id := jetstream.WithMsgID(rand.Text())
	for {
		once, cancel := context.WithTimeout(ctx, answerMax)
		ack, err := f.js.PublishMsg(once, &nats.Msg{Subject: subject, Data: data}, id, expect)
		cancel()
		if err == nil {
			return ack.Sequence, nil
		}
		pause := silentPause
		if api, answered := errors.AsType[*jetstream.APIError](err); answered {
			switch api.ErrorCode {
			case jetstream.JSErrCodeStreamWrongLastSequence:
				return 0, errFenced
			case jetstream.JSErrCodeStreamWrongLastSequenceConstant, errCodeInProcess:
				pause = busyPause
			default:
				return 0, fmt.Errorf("write to %s: %w", subject, err)
			}
		}
		if !sleep(ctx, pause) {
			return 0, fmt.Errorf("write to %s: unknown whether it was stored: %w", subject, err)
		}
	}
}

// errCodeInProcess is the server's answer if a message is repeated while the first one is still
// being stored.
const errCodeInProcess jetstream.ErrorCode = 10158

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
