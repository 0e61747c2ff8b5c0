// Package jobs runs scheduled apps. The instance of a job is a goroutine that sleeps until a time is due, and then
// starts the app's own runner. Package job decides.
package jobs

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/machine"
)

// Store keeps the records of jobs. Package kv explains the methods.
type Store interface {
	WatchedJob(app policy.App) *job.Record
	ReadJob(ctx context.Context, app policy.App) (job.Stored, error)
	WriteJob(ctx context.Context, r job.Record, expect policy.Revision) (policy.Revision, error)
}

// Settings are what the jobs need from their node.
type Settings struct {
	Open    func() (Store, error)
	Post    func(machine.Input)
	Note    func(audit.Event)
	AllTold func() bool            // the history has all events of Note
	Problem func(policy.App) error // why the app could not start here; may hang
	InGroup func(policy.App) bool
	Retry   func(policy.App) job.Retry             // may be nil
	Mark    func(_ run.Start, stream, text string) // adds a line to the app's log; may be nil
	Log     *slog.Logger

	TimeToFinish func() time.Duration // how long a run may go on if its job is stopped now; may be nil
}

// Jobs has the jobs that one node owns. Its methods may be called from any goroutine.
type Jobs struct {
	Settings
	turns     chan struct{} // has one value for each read or write that is under way
	instances sync.Map      // policy.App → *instance
}

// parallelMax limits the requests of jobs that are due together. The renewals of the lease wait behind them.
const parallelMax = 8

// New returns a node's Jobs.
func New(s Settings) *Jobs {
	if s.Retry == nil {
		s.Retry = func(policy.App) job.Retry { return job.Retry{} }
	}
	if s.TimeToFinish == nil {
		s.TimeToFinish = func() time.Duration { return 0 }
	}
	if s.Mark == nil {
		s.Mark = func(run.Start, string, string) {}
	}
	return &Jobs{Settings: s, turns: make(chan struct{}, parallelMax)}
}

// Start starts the instance of a job. Each run is an instance of body.
func (all *Jobs) Start(a machine.StartApp, body run.Runner, s run.Start, hasLease func() bool) *run.Instance {
	j := &instance{
		Jobs: all, body: body, start: s, hasLease: hasLease, timer: job.NewTimer(s.App, s.Node),
		log: all.Log.With("app", string(s.App)), steered: make(chan struct{}, 1), commands: make(chan command), ended: make(chan struct{}),
	}
	j.order.Store(&machine.SteerJob{Run: a.Run, Schedule: a.Schedule, Awaits: a.Awaits})
	all.instances.Store(s.App, j)
	return run.Launch(math.MaxInt64, func(i *run.Instance) (run.Result, error) { // each run has its own stop timeout
		defer close(j.ended)
		defer all.instances.Delete(s.App)
		return j.live(i)
	})
}

func (all *Jobs) find(app policy.App) *instance {
	found, _ := all.instances.Load(app)
	j, _ := found.(*instance)
	return j
}

// Steer never blocks.
func (all *Jobs) Steer(order machine.SteerJob) {
	if j := all.find(order.App); j != nil {
		j.steer(order)
	}
}

// Owns reports whether the app is a job that has its instance on this node.
func (all *Jobs) Owns(app policy.App) bool { return all.find(app) != nil }

// EndRun interrupts the present run of a job, if there is one. It returns when that run is gone, and has its result.
func (all *Jobs) EndRun(ctx context.Context, app policy.App, why string) error {
	j := all.find(app)
	if j == nil {
		return errLeft
	}
	a := j.last.Load()
	if a != nil { // at once, because a command waits for the store
		a.stop(job.Interrupted, why)
	}
	for a != nil && !async.ReceiveWithin(ctx, a.Done(), retryPause) {
		if pid := a.stuckPID.Load(); pid != 0 {
			return fmt.Errorf("process %d of the run survives SIGKILL. See: regent why %s", pid, app)
		} else if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	_, err := j.command(ctx, func(f job.Facts) error { j.endTries(f, a); return nil })
	return err
}

// Trigger runs a job now. It returns when the run is recorded and has begun to start.
func (all *Jobs) Trigger(ctx context.Context, app policy.App) (job.Run, error) {
	j := all.find(app)
	if j == nil {
		return job.Run{}, fmt.Errorf("%s has no schedule, or this node does not own it. See: regent why %[1]s", app)
	}
	started, err := j.command(ctx, j.timer.Trigger)
	if err == nil && !started.Triggered {
		err = errLeft
	}
	return started, err
}

// Reset does nothing unless the app is a job that this node owns.
func (all *Jobs) Reset(ctx context.Context, app policy.App) (err error) {
	if j := all.find(app); j != nil {
		_, err = j.command(ctx, func(f job.Facts) error { j.timer.Reset(f); return nil })
	}
	return err
}

// Forget empties the records of the apps that are no jobs any more. If such a job returns, it catches up on nothing.
func (all *Jobs) Forget(ctx context.Context, before, now []policy.Spec) {
	for _, old := range before {
		if s := policy.FindSpec(now, old.App); !old.Schedule.IsSet() || s != nil && s.Schedule.IsSet() {
			continue
		}
		err := all.withStore(ctx, func(s Store) error {
			stored, err := s.ReadJob(ctx, old.App)
			if stored.Record != nil {
				_, err = s.WriteJob(ctx, job.Record{App: old.App}, stored.Rev)
			}
			return err
		})
		if err != nil {
			all.Log.Warn("the store keeps the record of a removed job", "app", string(old.App), "err", err)
		}
	}
}

func (all *Jobs) withStore(ctx context.Context, request func(Store) error) error {
	if !async.Send(ctx, all.turns, struct{}{}) {
		return ctx.Err()
	}
	defer func() { <-all.turns }()
	s, err := all.Open()
	if err != nil {
		return err
	}
	return request(s)
}
