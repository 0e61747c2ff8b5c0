package jobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/job/calendar"
	"github.com/regent/regent/policy/machine"
)

const (
	sleepMax   = 10 * time.Second // Go's timers don't notice when somebody sets the date
	retryPause = 200 * time.Millisecond
	saveMax    = 2 * time.Second // how long a job that ends waits for the store, after its last run
	problemMax = 5 * time.Second
)

// instance is a job on its owner. One goroutine carries out the steps of its timer.
type instance struct {
	*Jobs
	body     run.Runner
	start    run.Start
	hasLease func() bool
	log      *slog.Logger

	order    atomic.Pointer[machine.SteerJob]
	last     atomic.Pointer[attempt] // the latest run; nil: there was none
	steered  chan struct{}
	commands chan command
	ended    chan struct{}

	// Only the goroutine uses the rest.
	self    *run.Instance
	timer   *job.Timer
	plan    job.Plan
	current *attempt        // nil between runs
	answer  chan<- answer   // of the command that waits for the store
	idleFor machine.Instant // the hold that was last answered
	written time.Time
	failing time.Time       // since when the store has failed, or when that was last logged
	ending  context.Context // ends with a stop, a kill or quit()
	quit    context.CancelFunc
	result  run.Result
}

// live returns when the job has ended on this node, and its last run is gone.
func (j *instance) live(self *run.Instance) (run.Result, error) {
	j.self, j.result = self, run.Result{Started: true, Normal: true, Reason: "stopped"}
	j.ending, j.quit = context.WithCancel(self.Ending())
	defer j.quit()
	untilKill, kill := context.WithCancel(context.Background())
	ctx, cancel := context.WithCancel(untilKill)
	defer cancel()
	self.OnKill(func(cause error) {
		kill()
		if a := j.last.Load(); a != nil {
			a.Kill(cause)
		}
	})
	context.AfterFunc(j.ending, func() {
		async.Offer(j.steered, struct{}{})
		if a := j.last.Load(); a != nil {
			<-a.Done()
		}
		async.Sleep(ctx, saveMax)
		cancel()
	})
	err := j.problem()
	for err == nil && ctx.Err() == nil {
		err = j.step(ctx)
	}
	if j.quit(); j.current != nil && async.Receive(untilKill, j.current.Done()) {
		j.conclude()
	} else if j.current != nil {
		j.current.handCleanupTo(self)
		// The store does not get this result, so only the log has the real reason.
		j.finish(j.timer.Ended(policy.TimeOf(time.Now()), job.Result{Outcome: job.Interrupted, Reason: j.whyStopped()}))
	}
	switch {
	case !async.Closed(self.Started()):
		return run.Result{}, errors.Join(err, ctx.Err())
	case self.Killed() != nil:
		j.result.Normal, j.result.Reason = false, "killed: "+self.Killed().Error()
	case err != nil && !errors.Is(err, errLeft):
		j.result.Normal, j.result.Reason = false, err.Error()
	}
	return j.result, nil
}

var errLeft = errors.New("the job has stopped, or moves to another node. See: regent status")

// step carries out one step of the timer. An error ends the instance.
func (j *instance) step(ctx context.Context) error {
	order := j.order.Load()
	if err := j.follow(order.Schedule); err != nil {
		return err
	}
	j.reportStuck()
	switch step := j.timer.Next(j.facts(order)).(type) {
	case job.Read:
		return j.ask(ctx, func(s Store) error {
			stored, err := s.ReadJob(ctx, j.start.App)
			if err == nil {
				j.timer.Found(j.facts(order), stored)
			}
			return err
		})
	case job.Write:
		return j.ask(ctx, func(s Store) error {
			rev, err := s.WriteJob(ctx, step.Record, step.Expect)
			if j.timer.Wrote(rev); errors.Is(err, kv.ErrTooLarge) && j.timer.TooLarge() {
				return nil
			}
			if j.written = time.Now(); rev == 0 {
				return err
			}
			if j.failing = (time.Time{}); !async.Closed(j.self.Started()) {
				_ = j.self.MarkStarted() // fails after a stop, which holds the job
			}
			return nil
		})
	case job.Start:
		j.launch(step)
		j.reply(answer{started: step.Run})
	case job.GaveUp:
		j.finish(step.Result)
	case job.Tell:
		step.Event.Epoch = j.start.Epoch
		j.Note(step.Event)
	case job.Wait:
		if step.Saved {
			j.reply(answer{})
		}
		if step.Idle && step.AllTold && j.ending.Err() != nil {
			return errLeft
		}
		j.showHold(order, step.Idle)
		j.wait(ctx, min(step.For, sleepMax))
	}
	return nil
}

// follow makes the plan for a new schedule.
func (j *instance) follow(s policy.Schedule) error {
	if s == j.plan.Schedule {
		return nil
	}
	c, err := calendar.New(s.Cron, s.Zone, time.LoadLocation)
	if err != nil {
		return fmt.Errorf("schedule: %w", err)
	}
	j.plan = job.Plan{Schedule: s, Next: func(after policy.Time) policy.Time { return policy.TimeOf(c.Next(after.UTC())) }}
	return nil
}

func (j *instance) facts(order *machine.SteerJob) job.Facts {
	return job.Facts{
		Now: policy.TimeOf(time.Now()), Plan: j.plan, Held: order.Held != 0 || j.ending.Err() != nil, Bar: order.Bar,
		Awaits: order.Awaits, Retry: j.Retry(j.start.App),
		AllTold: j.AllTold(), HasLease: j.hasLease() && j.self.Killed() == nil,
	}
}

// ask sends a request to the store. It returns only an error that no retry can cure.
func (j *instance) ask(ctx context.Context, request func(Store) error) error {
	err := j.withStore(ctx, request)
	if errors.Is(err, kv.ErrNewer) {
		return err
	} else if err != nil {
		j.log.Debug("a request about a job has failed", "cause", err)
		if j.failing.IsZero() {
			j.failing = time.Now()
		} else if time.Since(j.failing) > job.Grace {
			j.log.Warn("no run can start, because the store does not take the job's record", "cause", err)
			j.failing = time.Now()
		}
		j.wait(ctx, retryPause)
	}
	return nil
}

// wait returns after the pause, or as soon as the timer may have something to do.
func (j *instance) wait(ctx context.Context, pause time.Duration) {
	var runEnded <-chan struct{}
	if j.current != nil {
		runEnded = j.current.Done()
	}
	commands := j.commands
	if j.answer != nil || !async.Closed(j.self.Started()) {
		commands = nil
	}
	select {
	case <-ctx.Done():
	case <-j.steered:
	case <-runEnded:
		j.conclude()
	case c := <-commands:
		j.answer = c.answer
		if err := c.do(j.facts(j.order.Load())); err != nil {
			j.reply(answer{err: err})
		}
	case <-time.After(pause):
		if s, err := j.Open(); err == nil && time.Since(j.written) >= sleepMax {
			j.timer.Compare(s.WatchedJob(j.start.App))
		}
	}
}

func (j *instance) steer(order machine.SteerJob) {
	j.order.Store(&order)
	if a := j.last.Load(); a != nil {
		async.Offer(a.steered, struct{}{})
	}
	async.Offer(j.steered, struct{}{})
}

// showHold tells the state machine and the status whether a move still has to wait.
func (j *instance) showHold(order *machine.SteerJob, idle bool) {
	text := ""
	if order.Held != 0 && j.current != nil && j.ending.Err() == nil {
		text = "it moves when its present run has ended"
	} else if order.Awaits != "" && idle {
		text = "its runs wait, because " + order.Awaits
	}
	if j.self.ShowStatus(text); idle && order.Held != 0 && order.Held != j.idleFor {
		j.idleFor = order.Held
		j.Post(machine.JobIdle{Run: order.Run, Held: order.Held})
	}
}

// problem returns why no run could start on this machine. A disk that hangs holds up neither the job nor a kill.
// A job in a group reports none: its runs fail, but the other members stay up.
func (j *instance) problem() error {
	if j.InGroup(j.start.App) {
		return nil
	}
	err, _ := async.Within(j.ending, problemMax, func() error { return j.Problem(j.start.App) })
	return err
}

// endTries gives a run whose last try is gone its result.
func (j *instance) endTries(f job.Facts, last *attempt) {
	if j.current != nil && j.current == last {
		j.conclude()
	}
	if r, ok := j.timer.GiveUp(f.Now); ok {
		j.finish(r)
	}
}

// command changes the timer for somebody else. The answer comes when the store has the change.
type command struct {
	do     func(job.Facts) error
	answer chan<- answer
}

type answer struct {
	started job.Run // empty: no run has started
	err     error
}

func (j *instance) command(ctx context.Context, do func(job.Facts) error) (job.Run, error) {
	answered := make(chan answer, 1)
	for commands := j.commands; ; commands = nil {
		select {
		case commands <- command{do, answered}:
		case a := <-answered:
			return a.started, a.err
		case <-j.ended:
			if len(answered) == 0 {
				return job.Run{}, errLeft
			}
		case <-ctx.Done():
			return job.Run{}, context.Cause(ctx)
		}
	}
}

func (j *instance) reply(a answer) {
	if j.answer != nil {
		j.answer <- a
		j.answer = nil
	}
}
