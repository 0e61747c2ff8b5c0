package singleton

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/candidate"
)

// function is the campaign.Work of a Go function.
type function struct {
	ctx    context.Context
	fn     func(context.Context, uint64) error
	config candidate.Config
	log    *slog.Logger
	result error // of the last call

	mu     sync.Mutex
	cancel context.CancelCauseFunc // nil while the function does not run
	lost   bool                    // the function was told of the loss, so its deadline can't move later
	at     time.Duration           // the deadline

	kill               *leaseclock.Signal
	stopWarn, stopExit func()
}

func newFunction(ctx context.Context, fn func(context.Context, uint64) error, c candidate.Config, log *slog.Logger) (*function, error) {
	if err := firstprocess.Check(); err != nil {
		return nil, err
	}
	kill, err := leaseclock.NewKill()
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, err
	}
	return &function{ctx: ctx, fn: fn, config: c, log: log, kill: kill}, nil
}

func (f *function) close() { f.kill.Close() }

// Prepare implements campaign.Work. A function needs no preparation.
func (*function) Prepare(bool) {}

// Start implements campaign.Work.
func (f *function) Start(s candidate.Start, deadline time.Duration, report func(candidate.Input)) {
	ctx, cancel := context.WithCancelCause(f.ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cancel, f.lost = cancel, false
	if samehost.Boottime() >= deadline-f.config.Warning() { // the process was frozen after its claim
		f.lost = true
		go func() { report(f.end(nil)) }()
		return
	}
	f.arm(deadline)
	go func() {
		err := errors.New("the function has ended its goroutine")
		defer func() {
			if r := recover(); r != nil {
				panic(r) // other goroutines of the function may still work, so keep the lease until the process is gone
			}
			report(f.end(err))
		}()
		report(candidate.Started{At: samehost.Boottime()})
		err = f.fn(ctx, uint64(s.Epoch))
	}()
}

// SetDeadline implements campaign.Work.
func (f *function) SetDeadline(deadline time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cancel != nil && (!f.lost || deadline < f.at) {
		f.arm(deadline)
	}
}

// arm sets all timers. 0 stops them.
func (f *function) arm(deadline time.Duration) {
	if f.stopWarn != nil {
		f.stopWarn()
		f.stopExit()
	}
	var killAt time.Duration
	if f.at = deadline; deadline != 0 {
		f.stopWarn = leaseclock.At(deadline-f.config.Warning(), func() { f.lose(deadline) })
		f.stopExit = leaseclock.At(deadline+2*run.KillGrace, func() { os.Exit(1) }) // writing a message could block
		killAt = deadline + run.KillGrace
	}
	if f.kill.Arm(killAt) != nil {
		panic("singleton: can't set the timer that kills this process") // the arguments are valid, so the kernel has no reason
	}
}

// lose tells the function to return, unless the deadline has moved meanwhile.
func (f *function) lose(deadline time.Duration) {
	f.mu.Lock()
	first := f.at == deadline && !f.lost
	if first {
		f.lost = true
		f.cancel(ErrLost)
	}
	f.mu.Unlock()
	if first {
		f.log.Warn(string(f.config.Name)+": the lease is lost. If the function does not return in time, this process is killed",
			"time_left", max(deadline-samehost.Boottime(), run.KillGrace).Round(time.Millisecond))
	}
}

func (f *function) end(err error) candidate.Ended {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.arm(0)
	f.cancel(nil)
	f.cancel, f.result = nil, err
	e := candidate.Ended{Outcome: candidate.Succeeded, Text: "has returned", At: samehost.Boottime()}
	switch {
	case f.lost:
		e.Outcome, e.Text = candidate.Killed, "was stopped, because the lease was lost"
	case err != nil && f.ctx.Err() == nil: // the text of the error may be secret
		e.Outcome, e.Text = candidate.Failed, "has returned an error"
	}
	return e
}
