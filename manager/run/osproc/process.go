package osproc

import (
	"errors"
	"os"
)

// errNoCommandYet: somebody killed the process before it executed its command, or it ran out
// of memory.
var errNoCommandYet = errors.New("the process ended before it could execute the command")

// process is a child with its streams.
type process struct {
	*child

	streams  *streams
	free     func()        // releases the thread that started the child: if that thread ends, the kernel kills the child
	waited   bool          // it waited in the pool, and may have died there
	replaced chan struct{} // with waited: closed when the pool has another child, or can't start one
}

// newProcess starts a child from this goroutine. The caller must have locked the goroutine to its
// thread, until it calls free.
func newProcess(spawn func(stdio []*os.File) (*child, error), free func()) (*process, error) {
	s, err := newStreams()
	if err != nil {
		return nil, err
	}
	c, err := spawn(s.child)
	if err != nil {
		s.close()
		return nil, err
	}
	closeAll(s.child...) // the child has its own
	s.child = nil
	return &process{child: c, streams: s, free: free}, nil
}

func nothing() {}
