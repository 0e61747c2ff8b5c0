// Package function (not for users) is the work of a candidate in a Go program. It sees to it that no call of a function outlasts the lease.
package function

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/candidate"
)

// Work implements campaign.Work.
type Work struct {
	Config candidate.Config
	Guard  *Guard
	Lost   error // the cause of a call's context when the lease is about to end

	// Body runs while the candidate owns the singleton. It must return soon after Tenure.Lost is closed.
	Body func(*Tenure) candidate.Ended

	present *Tenure // only the candidate's loop uses the field
}

// Prepare implements campaign.Work. A function needs no preparation.
func (*Work) Prepare(bool) {}

// Start implements campaign.Work.
func (w *Work) Start(s candidate.Start, deadline time.Duration, report func(candidate.Input)) {
	t := &Tenure{Start: s, Report: report, work: w, lost: make(chan struct{})}
	t.setDeadline(deadline)
	w.present = t
	go func() {
		var e candidate.Ended
		if t.HasLease() { // otherwise the process was frozen after its claim
			report(candidate.Started{At: samehost.Boottime()})
			e = w.Body(t)
		}
		report(t.end(e))
	}()
}

// SetDeadline implements campaign.Work.
func (w *Work) SetDeadline(deadline time.Duration) { w.present.setDeadline(deadline) }

// Tenure is the time in which the candidate owns the singleton, with one epoch.
type Tenure struct {
	candidate.Start
	Report func(candidate.Input)

	work *Work
	lost chan struct{}

	mu       sync.Mutex
	deadline time.Duration
	isLost   bool // the body was told of the loss, so the deadline can't move later
	isOver   bool
	cancel   context.CancelCauseFunc // of the call; nil while there is none
	timers   []func()                // each stops one
}

// Lost is closed when the lease is about to end.
func (t *Tenure) Lost() <-chan struct{} { return t.lost }

// HasLease reports whether a call may begin. Unlike Lost, it does not depend on a timer, which may be late.
func (t *Tenure) HasLease() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.checkLease()
}

func (t *Tenure) checkLease() bool {
	if !t.isLost && samehost.Boottime() >= t.deadline-t.work.Config.Warning() {
		t.isLost = true
		close(t.lost)
		if t.cancel != nil {
			t.cancel(t.work.Lost)
			go t.warn(t.deadline) // the logger may block
		}
	}
	return !t.isLost
}

func (t *Tenure) warn(deadline time.Duration) {
	effect := "this program ends"
	if !t.work.Guard.rule.EndsProgram() {
		effect = "OnLate is called"
	}
	left := max(deadline-samehost.Boottime(), run.KillGrace).Round(time.Millisecond)
	t.work.Guard.rule.Log.Warn(fmt.Sprintf("%s: the lease is lost. If the function does not return in time, %s", t.work.Config.Name, effect), "time_left", left)
}

// Call makes one call of the function, and returns its result. start() must start the function in a goroutine.
// Without the lease, Call starts nothing, and returns Work.Lost.
func (t *Tenure) Call(ctx context.Context, start func(context.Context) <-chan error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if !t.beginCall(cancel) {
		return t.work.Lost
	}
	defer t.endCall()
	return t.work.Guard.rule.Call(string(t.work.Config.Name), func() <-chan error { return start(ctx) })
}

func (t *Tenure) beginCall(cancel context.CancelCauseFunc) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.checkLease() {
		return false
	}
	t.cancel = cancel
	t.arm()
	return true
}

func (t *Tenure) endCall() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cancel = nil
	t.arm()
}

func (t *Tenure) setDeadline(deadline time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.isOver && (!t.isLost || deadline < t.deadline) {
		t.deadline = deadline
		t.arm()
	}
}

// arm sets all timers anew. Only a call puts the program at risk, so a job between its runs survives a freeze.
func (t *Tenure) arm() {
	for _, stop := range t.timers {
		stop()
	}
	t.timers = nil
	if !t.isOver {
		t.timers = append(t.timers, leaseclock.At(t.deadline-t.work.Config.Warning(), func() { t.HasLease() }))
	}
	var killAt time.Duration
	if t.cancel != nil {
		lateAt := t.deadline + run.KillGrace
		t.timers = append(t.timers, leaseclock.At(lateAt, t.enforce))
		killAt = lateAt + late.LogMax // that is still within Lease.Kill
	}
	t.work.Guard.killAt(t, killAt)
}

// enforce applies the rule for late functions, unless the call has returned or the deadline has moved meanwhile.
func (t *Tenure) enforce() {
	t.mu.Lock()
	isLate := t.cancel != nil && !t.checkLease() && samehost.Boottime() >= t.deadline
	t.mu.Unlock()
	if name := string(t.work.Config.Name); isLate {
		t.work.Guard.rule.Enforce(name, fmt.Sprintf("the function %s has not returned by the end of its lease", name))
	}
}

// end stops the timers, and completes the result of the body.
func (t *Tenure) end(e candidate.Ended) candidate.Ended {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isOver = true
	t.arm()
	if t.isLost {
		e = candidate.Ended{Outcome: candidate.Killed, Text: "was stopped, because the lease was lost"}
	}
	e.At = samehost.Boottime()
	return e
}
