package osproc

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

// drainGrace is how long the output is still read after the group is gone. Reading the rest takes
// no time. Only a process that has left the group can keep the pipes open longer.
const drainGrace = 50 * time.Millisecond

// streams are the standard input, output and error of one process.
type streams struct {
	child  []*os.File // the child's ends: descriptors 0, 1 and 2
	out    *os.File
	err    *os.File
	copies sync.WaitGroup
}

func newStreams() (*streams, error) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	s := &streams{child: []*os.File{null}}
	for _, end := range []**os.File{&s.out, &s.err} {
		r, w, err := os.Pipe()
		if err != nil {
			s.close()
			return nil, err
		}
		*end, s.child = r, append(s.child, w)
	}
	return s, nil
}

// pass starts to read the child's output. Call it when the child has its ends of the pipes.
func (s *streams) pass(output func(Line)) {
	closeAll(s.child...)
	s.child = nil
	if output == nil {
		output = func(Line) {}
	}
	s.copies.Go(func() { copyLines(s.out, Stdout, output) })
	s.copies.Go(func() { copyLines(s.err, Stderr, output) })
}

// drain reads the rest of the output and closes the pipes. It waits only a short time, also if the
// receiver of the output blocks.
func (s *streams) drain() {
	deadline := time.Now().Add(drainGrace)
	_ = s.out.SetReadDeadline(deadline)
	_ = s.err.SetReadDeadline(deadline)
	read := make(chan struct{})
	go func() {
		defer close(read)
		s.copies.Wait()
		s.close()
	}()
	select {
	case <-read:
	case <-time.After(2 * drainGrace):
	}
}

func (s *streams) close() {
	closeAll(s.out, s.err)
	closeAll(s.child...)
}

// closeAll closes the files. Some may be nil, because Close accepts that.
func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// pipe is an os.Pipe for one message.
type pipe struct{ r, w *os.File }

func newPipe() (p pipe, err error) {
	p.r, p.w, err = os.Pipe()
	return p, err
}

func (p pipe) close() { closeAll(p.r, p.w) }

// message reads everything until all writers have closed the pipe.
func (p pipe) message() (string, error) {
	content, err := io.ReadAll(io.LimitReader(p.r, 64))
	if err != nil {
		return "", errors.Join(errors.New("read from the child"), err)
	}
	return string(content), nil
}
