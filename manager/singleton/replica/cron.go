package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/manager/singleton/function"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/program"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/job/calendar"
)

const (
	sleepMax   = 10 * time.Second // Go's timers don't notice when somebody sets the date
	requestMax = 2 * time.Second
	retryPause = 200 * time.Millisecond
	saveMax    = 2 * time.Second // how long a job that stops waits for the store, after its last run
)

func (f Function) schedule() policy.Schedule { return policy.Schedule{Cron: f.Cron, Zone: f.Zone} }

// cron is a function of Cron on its owner. One goroutine carries out the steps of its timer.
type cron struct {
	replica *Replica
	f       Function
	tenure  *function.Tenure
	timer   *job.Timer
	plan    job.Plan

	running   chan job.Result // gets the result of the run; nil between runs
	isHeld    bool            // the replica stops, so no run may begin
	giveUpAt  time.Time       // when a job that stops no longer waits for the store; zero: not yet known
	checkedAt time.Time       // when the store last had the record
}

// keepTimes is the tenure of a function of Cron. It returns when the last run is over.
func (r *Replica) keepTimes(ctx context.Context, f Function, t *function.Tenure) candidate.Ended {
	if r.late.StillRuns(f.Name) { // each time would be used up and fail, so another replica should have the job
		return candidate.Ended{Outcome: candidate.Failed, Text: "can't run: " + late.ErrStillRuns.Error()}
	}
	times, err := calendar.New(f.Cron, f.Zone, time.LoadLocation)
	if err != nil { // the file of the zone has vanished since the start
		return candidate.Ended{Outcome: candidate.Failed, Text: "has no times: " + reasonOf(err)}
	}
	next := func(after policy.Time) policy.Time { return policy.TimeOf(times.Next(after.UTC())) }
	c := &cron{replica: r, f: f, tenure: t, timer: job.NewTimer(policy.App(f.Name), r.node), plan: job.Plan{Schedule: f.schedule(), Next: next}}
	for c.goesOn() {
		if isDone := c.step(ctx); isDone {
			break
		}
	}
	if c.running != nil { // the store does not get this result, so the next owner reports the run as interrupted
		c.conclude(<-c.running)
	}
	return r.stopped()
}

func (c *cron) goesOn() bool {
	c.isHeld = c.replica.stopping.Err() != nil
	if !c.tenure.HasLease() || async.Closed(c.replica.closed) {
		return false
	}
	if !c.isHeld || c.running != nil {
		return true
	}
	if c.giveUpAt.IsZero() {
		c.giveUpAt = time.Now().Add(saveMax)
	}
	return time.Now().Before(c.giveUpAt)
}

func (c *cron) facts() job.Facts {
	// The candidate repeats each event until the history has it.
	return job.Facts{Now: policy.TimeOf(time.Now()), Plan: c.plan, HasLease: c.tenure.HasLease(), Held: c.isHeld, AllTold: true, NoCommands: true}
}

// step carries out one step of the timer. It reports whether the job has stopped, and the store has all its results.
func (c *cron) step(ctx context.Context) (isDone bool) {
	switch step := c.timer.Next(c.facts()).(type) {
	case job.Read:
		c.retryAfter(c.read(ctx))
	case job.Write:
		c.retryAfter(c.write(ctx, step))
	case job.Start:
		c.launch(ctx, step.Run)
	case job.Tell:
		c.tenure.Report(candidate.Happened{Event: step.Event})
		if step.Event.Warning {
			c.replica.log.Warn(c.f.Name + ": " + step.Event.Detail)
		}
	case job.Wait:
		if step.Idle && step.AllTold && c.isHeld {
			return true
		}
		c.wait(min(step.For, sleepMax))
		if step.Saved && !c.isHeld {
			c.compare(ctx)
		}
	}
	return false
}

func (c *cron) fetch(ctx context.Context) (job.Stored, error) {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	return c.replica.team.Bucket().ReadSingletonJob(ctx, policy.App(c.f.Name))
}

func (c *cron) read(ctx context.Context) error {
	stored, err := c.fetch(ctx)
	if err == nil {
		c.timer.Found(c.facts(), stored)
	}
	return err
}

func (c *cron) write(ctx context.Context, w job.Write) error {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	rev, err := c.replica.team.Bucket().WriteSingletonJob(ctx, w.Record, w.Expect)
	c.timer.Wrote(rev)
	if errors.Is(err, kv.ErrTooLarge) && c.timer.TooLarge() {
		return nil
	}
	if rev == 0 {
		return err
	}
	c.checkedAt = time.Now()
	if ended, failure := program.LastRun(&w.Record); ended != 0 {
		c.tenure.Report(candidate.Returned{Ended: ended, Error: failure})
	}
	return nil
}

// compare lets the timer repeat a write that the servers have lost in a power failure. A successor would run that time again.
func (c *cron) compare(ctx context.Context) {
	now := time.Now()
	if now.Sub(c.checkedAt) < sleepMax || c.replica.stopping.Err() != nil {
		return
	}
	c.checkedAt = now
	if stored, err := c.fetch(ctx); err == nil { // the candidate reports an outage
		c.timer.Compare(stored.Record)
	}
}

// retryAfter pauses after a failed request. An error that no retry can cure stops the replica.
func (c *cron) retryAfter(err error) {
	switch {
	case err == nil:
		return
	case errors.Is(err, kv.ErrNoRights):
		c.replica.stop(fmt.Errorf("function %q: %w", c.f.Name, refusedError(err)))
	case errors.Is(err, kv.ErrNewer):
		c.replica.stop(fmt.Errorf("function %q: %w (upgrade regent in this program)", c.f.Name, err))
	}
	c.replica.log.Debug(c.f.Name+": a request about the job has failed", "cause", err)
	c.wait(retryPause)
}

// wait returns after the pause, or as soon as the timer may have something to do.
func (c *cron) wait(pause time.Duration) {
	var stop <-chan struct{}
	if !c.isHeld {
		stop = c.replica.stopping.Done()
	}
	select {
	case result := <-c.running:
		c.conclude(result)
	case <-stop:
	case <-c.replica.closed:
	case <-c.tenure.Lost():
	case <-time.After(pause):
	}
}

func (c *cron) launch(ctx context.Context, run job.Run) {
	s := c.replica.start(c.f, c.tenure)
	s.Due = run.Due.UTC()
	running := make(chan job.Result, 1)
	c.running = running
	go func() { running <- judge(c.replica.call(ctx, c.f, c.tenure, s)) }()
}

// judge returns the result of a run. A run that was told to return is no success, whatever it returns.
func judge(e ending) job.Result {
	switch {
	case e.cause != nil:
		return job.Result{Outcome: job.Interrupted, Reason: reasonOf(e.cause)}
	case e.err != nil:
		return job.Result{Outcome: job.Failed, Reason: reasonOf(e.err)}
	}
	return job.Result{Outcome: job.Succeeded}
}

func (c *cron) conclude(result job.Result) {
	c.running = nil
	result = c.timer.Ended(policy.TimeOf(time.Now()), result)
	if result.Outcome == job.Succeeded { // the others are events
		c.replica.log.Info(c.f.Name+": "+result.String(), "took", result.Ended.Sub(result.Began))
	}
}
