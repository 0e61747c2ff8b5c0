package peer

// What do a program and its node say to each other? Both are the same binary, so the format may change freely.

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"sync"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
)

const childName = "regent-peer"

// The files of the child. Its standard files lead nowhere, so the init functions of other packages print nothing twice.
const (
	logFD    = samehost.SocketFD + 1
	stderrFD = samehost.SocketFD + 2
)

// callID counts the calls of functions, from 1.
type callID uint64

// toNode is a message from the program. Each one shows that the program is alive.
type toNode struct {
	Level    slog.Level // the lowest that its log takes
	Returned *returned
	Stop     bool

	// Only the first message has these.
	Settings    *Settings
	EndsProgram bool
}

type returned struct {
	Call   callID
	Failed bool
	Error  string
}

func returnOf(id callID, err error) *returned {
	if err == nil {
		return &returned{Call: id}
	}
	return &returned{Call: id, Failed: true, Error: err.Error()}
}

func (r *returned) err() error {
	if r.Failed {
		return errors.New(r.Error)
	}
	return nil
}

// toProgram is a message from the node. An empty one only shows that the child is alive.
type toProgram struct {
	View   *View
	Begin  *beginning
	Cancel *cancelation
	Late   *lateness
	Ended  string // why the node has ended
}

// lateness has the arguments of late.Rule.Enforce.
type lateness struct{ Name, Why string }

type beginning struct {
	Call    callID
	Start   manager.Start
	NATSURL string
}

// cancelation carries the cause of a function's context.
type cancelation struct {
	Call   callID
	Fenced bool
	Text   string
}

func (c *cancelation) Error() string { return c.Text }

func (c *cancelation) Unwrap() error {
	if c.Fenced {
		return manager.ErrFenced
	}
	return manager.ErrAppStopped
}

func cancelationOf(id callID, cause error) *cancelation {
	return &cancelation{Call: id, Fenced: errors.Is(cause, manager.ErrFenced), Text: cause.Error()}
}

// outbox sends the node's messages in order. It never blocks, because the program may stand still.
type outbox struct {
	to *json.Encoder

	mu      sync.Mutex
	waiting []toProgram
	empty   chan struct{} // closed when nothing waits or is being written
}

func newOutbox(to io.Writer) *outbox {
	o := &outbox{to: json.NewEncoder(to), empty: make(chan struct{})}
	close(o.empty)
	return o
}

// send returns a channel that is closed when the message has left.
func (o *outbox) send(m toProgram) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiting = append(o.waiting, m)
	if len(o.waiting) == 1 {
		o.empty = make(chan struct{})
		go o.write(m)
	}
	return o.empty
}

func (o *outbox) write(next toProgram) {
	for more := true; more; {
		_ = o.to.Encode(next) // the reader notices that the program is gone
		o.mu.Lock()
		o.waiting = o.waiting[1:]
		more = len(o.waiting) > 0
		if more {
			next = o.waiting[0]
		} else {
			close(o.empty)
		}
		o.mu.Unlock()
	}
}
