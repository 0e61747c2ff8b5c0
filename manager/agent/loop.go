package agent

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/policy/machine"
)

// lookEvery is how often the loop checks the clocks when nothing happens. A short lease needs more
// frequent checks. Go's timers stop while the host is suspended. So the loop must notice soon after
// the resume that a deadline has passed.
const lookEvery = 100 * time.Millisecond

// loop is the only function that uses the machine. All decisions are made in Step.
func (n *Agent) loop(ctx context.Context) {
	n.machine = machine.New(n.opts.Machine, n.opts.Clock.Now())
	timer := time.NewTimer(0)
	defer timer.Stop()
	var due <-chan struct{} // nil: there is nothing new to show, or it is too early
	for n.exit == nil {
		select {
		case <-n.inbox.wake:
		case <-timer.C:
		case <-due:
			n.show()
		}
		now := n.opts.Clock.Now()
		n.turned.Store(int64(now))
		n.turn(ctx)
		var wait time.Duration
		wait, due = n.due(now)
		timer.Reset(min(wait, n.untilWake()))
	}
	n.show()
	close(n.pictures)
}

// turn gives the waiting events and the time to the machine.
func (n *Agent) turn(ctx context.Context) {
	events := n.inbox.take()
	for _, ev := range events {
		n.forget(ev)
	}
	n.step(ctx, events)
}

func (n *Agent) step(ctx context.Context, events []machine.Input) {
	actions := n.machine.Step(n.opts.Clock.Now(), events...)
	mustHold(n.machine.Check(), events, n.machine.Status)
	n.arm(n.machine.Doom()) // before the actions: this process may hang as soon as an app runs
	n.fence.Store(int64(n.machine.Fence()))
	for _, a := range actions {
		n.perform(ctx, a)
	}
}

// Fence returns when the node must kill its apps unless it renews its lease, or 0 without a lease.
// The Status has this time too, but with many apps the Status can be seconds old.
func (n *Agent) Fence() machine.Instant { return machine.Instant(n.fence.Load()) }

func (n *Agent) arm(at machine.Instant) {
	if n.opts.Last != nil {
		n.opts.Last.Arm(at)
	}
}

// mustHold panics if an invariant is broken, and prints everything that is known. This is a bug,
// and to continue could start a second instance.
func mustHold(err error, events []machine.Input, status func() machine.Status) {
	if err != nil {
		panic(&violation{err, events, status()})
	}
}

// violation is the value of that panic.
type violation struct {
	err    error
	events []machine.Input
	status machine.Status
}

func (v *violation) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v\nafter", v.err)
	for _, ev := range v.events {
		fmt.Fprintf(&b, " %T %+v", ev, ev)
	}
	fmt.Fprintf(&b, "\nstatus %+v", v.status)
	return b.String()
}

func (v *violation) Unwrap() error { return v.err }

// untilWake returns how long the loop may sleep.
func (n *Agent) untilWake() time.Duration {
	return min(max(n.machine.Wake().Sub(n.opts.Clock.Now()), 0), n.checkpoint)
}
