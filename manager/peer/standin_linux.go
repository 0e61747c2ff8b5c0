package peer

// What does a freeze mean for a function? It is canceled, and is called again after the thaw. Only a function that is late
// makes the whole program stand still. So a program whose functions return in time outlives each loss of its lease.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/app/run"
)

var errLapsed = fmt.Errorf("%w: the lease ran out", manager.ErrFenced)

// standIn is one instance of a function, inside the node.
type standIn struct {
	functions   *functions
	log         *slog.Logger
	stopTimeout time.Duration
	start       manager.Start
	wait        time.Duration

	mu       sync.Mutex
	call     *call         // the latest; nil: there was none
	canceled bool          // by a freeze
	thawed   chan struct{} // of the latest freeze; nil: there was none
	holds    bool
}

// Freezer implements run.StandIn.
func (s *standIn) Freezer(wait time.Duration) run.Freezer {
	s.wait = wait
	return s
}

// Start implements manager.Application.
func (s *standIn) Start(_ context.Context, start manager.Start) error {
	s.start = start
	return nil
}

// Run implements manager.Application.
func (s *standIn) Run(ctx context.Context) error {
	for c := s.begin(ctx); c != nil; c = s.begin(ctx) {
		detach := context.AfterFunc(ctx, func() { s.end(c, context.Cause(ctx)) })
		<-c.over
		detach()
		canceled := s.noteOver()
		switch {
		case async.Closed(s.functions.gone), canceled && !s.start.Due.IsZero(): // the node stops this instance; no time of a job runs twice
			<-ctx.Done()
		case !canceled:
			return c.err
		}
	}
	return nil
}

// begin calls the function as soon as the instance is not frozen. It returns nil if ctx ends first.
func (s *standIn) begin(ctx context.Context) *call {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.thawed != nil && !async.Closed(s.thawed) && ctx.Err() == nil {
		thawed := s.thawed
		s.mu.Unlock()
		async.Receive(ctx, thawed)
		s.mu.Lock()
	}
	if ctx.Err() != nil {
		return nil
	}
	if s.canceled {
		go s.log.Info("the function is called again, because no other peer has taken it") // the program's logger may block
	}
	s.call = s.functions.begin(s.start)
	s.canceled = false
	return s.call
}

// end passes a stop or a kill on.
func (s *standIn) end(c *call, cause error) {
	s.functions.cancel(c, cause)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holds && errors.Is(cause, manager.ErrFenced) {
		s.killFor("another peer may have taken it")
	}
}

func (s *standIn) killFor(why string) {
	s.functions.kill(fmt.Sprintf("the function %s has not returned within %v after its lease ran out, and %s. To give it more time, raise Grace", s.start.App, s.wait.Round(100*time.Millisecond), why))
}

// noteOver reports whether a freeze has ended the call.
func (s *standIn) noteOver() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unhold()
	return s.canceled
}

func (s *standIn) unhold() {
	if s.holds {
		s.holds = false
		s.functions.unhold()
	}
}

// Freeze implements run.Freezer.
func (s *standIn) Freeze(ctx context.Context) error {
	c := s.cancelForFreeze()
	// A kill does not shorten this wait. Nor may it begin a new one, so the program's fate is decided here.
	if c == nil || async.ReceiveWithin(context.Background(), c.over, s.wait) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if async.Closed(c.over) {
		return nil
	}
	err := s.functions.hold(ctx)
	s.holds = err == nil
	if err = errors.Join(err, ctx.Err()); err != nil && !async.Closed(c.over) {
		s.killFor(fmt.Sprintf("the program could not be frozen (%v)", err))
	}
	return err
}

// cancelForFreeze returns the call that still runs, or nil.
func (s *standIn) cancelForFreeze() *call {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.thawed = make(chan struct{})
	if s.call == nil || async.Closed(s.call.over) {
		return nil
	}
	s.canceled = true
	s.functions.cancel(s.call, errLapsed)
	return s.call
}

// Check implements run.Freezer. Nobody but the node can end a hold.
func (s *standIn) Check() error { return nil }

// Processes tells the node whose connections and locks could harm a successor.
func (s *standIn) Processes() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.holds {
		return nil
	}
	return []int{s.functions.pid}
}

// Thaw implements run.Freezer.
func (s *standIn) Thaw() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holds {
		go s.limitReturn(s.call, s.thawed)
	}
	s.unhold()
	close(s.thawed)
	return nil
}

// limitReturn treats a late function like one after a planned stop. If it hangs, it does no work, and the status would not show that.
func (s *standIn) limitReturn(c *call, thawed chan struct{}) {
	if async.ReceiveWithin(context.Background(), c.over, s.stopTimeout) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.thawed == thawed { // otherwise another freeze has begun
		s.killFor(fmt.Sprintf("not in %v more", s.stopTimeout))
	}
}
