package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// KillGrace is how long a killed app in Go may take to return. The time limit of a kill (200 ms by
// default) includes KillGrace and the end of the process.
const KillGrace = 50 * time.Millisecond

// Go is the Runner of an app inside this process.
type Go struct {
	// New makes the Application for one start. Required.
	New func() Application
	// StopTimeout limits the time from Stop to Done. 0 makes every stop a kill.
	StopTimeout time.Duration
	// Prepare completes the Start data before New is called. It may take time. An error fails the
	// start. nil: nothing to do.
	Prepare func(*Start) error
	// Abort must end this process at once and not return. It is called when a killed app has not
	// returned within KillGrace. nil means os.Exit(1) without a message, because writing one could
	// block.
	Abort func(reason string)
}

// Start implements Runner.
func (g Go) Start(s Start) Instance {
	i := &instance{
		make:    g.New,
		prepare: g.Prepare,
		start:   s,
		timeout: g.StopTimeout,
		abort:   g.Abort,
		started: make(chan struct{}),
		stop:    make(chan struct{}),
		done:    make(chan struct{}),
	}
	if i.abort == nil {
		i.abort = func(string) { os.Exit(1) }
	}
	i.killed, i.kill = context.WithCancelCause(context.Background())
	i.ctx, i.cancel = context.WithCancelCause(i.killed)
	context.AfterFunc(i.killed, i.abortIfStuck)
	go i.runToEnd()
	return i
}

// errEnded is the cause of the context of an instance whose Run has returned.
var errEnded = errors.New("app has ended")

// instance is one Application and the goroutine that calls it.
type instance struct {
	make    func() Application
	prepare func(*Start) error
	app     Application // set by runToEnd before started is closed
	start   Start
	timeout time.Duration
	abort   func(string)

	// killed is cancelled only by a kill. ctx is its child and the app's context. A stop or the end
	// of Run cancels ctx too.
	killed context.Context
	kill   context.CancelCauseFunc
	ctx    context.Context
	cancel context.CancelCauseFunc

	started chan struct{}
	stop    chan struct{}
	done    chan struct{}
	exit    Exit // written by runToEnd before done is closed

	mu       sync.Mutex
	up       bool // under mu: started is closed
	stopping bool // under mu: stop is closed
	limit    *time.Timer
}

func (i *instance) Started() <-chan struct{} { return i.started }
func (i *instance) Done() <-chan struct{}    { return i.done }
func (i *instance) Exit() Exit               { <-i.done; return i.exit }

// Stop implements Instance. During the start it cancels the app's context. Later, endApp calls the
// callbacks for the end.
func (i *instance) Stop() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.stopping {
		return
	}
	i.stopping = true
	close(i.stop)
	i.limitLocked()
	if !i.up {
		i.cancel(ErrStopped)
	}
}

// limitLocked starts the stop timeout, once. When it has passed, the instance is killed.
func (i *instance) limitLocked() {
	if i.limit == nil {
		i.limit = time.AfterFunc(i.timeout, func() { i.Kill(fmt.Errorf("%w (%v)", ErrStopTimeout, i.timeout)) })
	}
}

// Kill implements Instance.
func (i *instance) Kill(cause error) { i.kill(fenced(cause)) }

func fenced(cause error) error {
	switch {
	case cause == nil:
		return ErrFenced
	case errors.Is(cause, ErrFenced):
		return cause
	}
	return fmt.Errorf("%w: %w", ErrFenced, cause)
}

// abortIfStuck waits KillGrace for a killed instance, then ends the process.
func (i *instance) abortIfStuck() {
	t := time.NewTimer(KillGrace)
	defer t.Stop()
	select {
	case <-i.done:
	case <-t.C:
		i.abort(fmt.Sprintf("app %q is still running %v after it was killed: %v", i.start.App, KillGrace, context.Cause(i.killed)))
	}
}
