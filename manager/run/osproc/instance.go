package osproc

import (
	"cmp"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/manager/run"
)

// instance is one process group and the goroutine that manages it.
type instance struct {
	runner *Runner
	start  run.Start

	started  chan struct{}
	done     chan struct{}
	killSent chan struct{} // closed by the first kill
	exit     run.Exit      // written by run before done is closed

	mu       sync.Mutex
	child    *child      // under mu: the child, from its start until it is reaped
	up       bool        // under mu: started is closed
	stopping bool        // under mu
	killed   error       // under mu: the cause of the first kill
	limit    *time.Timer // under mu: the stop timeout
}

func newInstance(r *Runner, s run.Start) *instance {
	return &instance{runner: r, start: s, started: make(chan struct{}), done: make(chan struct{}), killSent: make(chan struct{})}
}

func (i *instance) Started() <-chan struct{} { return i.started }
func (i *instance) Done() <-chan struct{}    { return i.done }
func (i *instance) Exit() run.Exit           { <-i.done; return i.exit }

// Stop implements run.Instance. It kills a start that is not complete, because the child does not
// run the command yet.
func (i *instance) Stop() {
	i.mu.Lock()
	defer i.mu.Unlock()
	switch {
	case i.stopping || i.killed != nil:
		return
	case !i.up:
		i.killLocked(run.ErrStopped)
		return
	}
	i.stopping = true
	if i.child == nil {
		return
	}
	i.child.signal(cmp.Or(i.runner.Command.StopSignal, syscall.SIGTERM))
	timeout := i.runner.Command.StopTimeout
	i.limit = time.AfterFunc(timeout, func() { i.Kill(fmt.Errorf("%w (%v)", run.ErrStopTimeout, timeout)) })
}

// Kill implements run.Instance.
func (i *instance) Kill(cause error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if cause == nil {
		cause = run.ErrFenced
	}
	i.killLocked(cause)
}

func (i *instance) killLocked(cause error) {
	if i.killed == nil {
		i.killed = cause
		close(i.killSent)
	}
	if i.child != nil {
		i.child.kill()
	}
}
