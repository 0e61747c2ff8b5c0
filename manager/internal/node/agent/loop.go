package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

const (
	// Go's timers stop while the host is suspended. So while apps run, the loop never sleeps longer than
	// sleepMax. It then notices soon after the resume that a deadline has passed.
	sleepMax = 100 * time.Millisecond
	// Without a connection, a write fails at once and the state machine retries at once. unknownPause
	// prevents a busy loop.
	unknownPause = 50 * time.Millisecond
	// conditionEvery limits how often an instance's condition is reported. Each report costs a heartbeat,
	// and an app may change its status text constantly.
	conditionEvery = 250 * time.Millisecond
	// After a write that takes longer than slowWrite, the disk may be slow. On one core, each fsync would hold up all other work.
	slowWrite = 20 * time.Millisecond

	slowStep, gatherMax = time.Millisecond, 20 * time.Millisecond

	statusEvery = 20 * time.Millisecond  // minimum time between statuses, unless a caller waits
	watchRetry  = 500 * time.Millisecond // pause before a failed watch is retried
	flushMax    = time.Second            // how long a node that ends waits for its last heartbeat and events
	outboxMax   = 64                     // enough for a burst of changes
)

// ErrCrash is for package managertest. If it is the cause of Run's context, the node kills its apps and tells nobody.
var ErrCrash = errors.New("killed by the test")

// loop is the state of the goroutine that owns the state machine.
type loop struct {
	*Agent
	Dependencies
	config  machine.Config
	files   *config.Config // matches Runners; Agent.Config may be newer
	machine *machine.Machine
	exit    *machine.ExitNode
	crashed func() bool

	instances map[machine.InstanceID]*run.Instance // kept until the state machine learns that they ended
	started   map[policy.App]started
	answers   map[chan error]error // replies to commands, by caller; sent after the next status is published

	workers  sync.WaitGroup
	toDisk   chan machine.Remember // the newest state that waits to be saved
	toStatus chan snapshot
	outbox   chan func() // sends heartbeats and answers, in order
}

// Run runs the node until everything that it started has ended; only a last heartbeat may still
// wait for the bus. When ctx ends, the node stops gracefully with exit code 0. Run sets Self, Process,
// NewID and Wall in c.
func (a *Agent) Run(ctx context.Context, c machine.Config, deps Dependencies) machine.ExitNode {
	return a.newLoop(c, deps).run(ctx)
}

func (a *Agent) newLoop(c machine.Config, deps Dependencies) *loop {
	c.Self, c.Process, c.Clock, c.NewID = a.opts.Self, a.opts.ID, a.opts.ClockID, uuid.NewString
	c.Wall = func() policy.Time { return policy.Time(a.opts.Clock.Wall()) }
	return &loop{
		Agent: a, Dependencies: deps, config: c, files: a.opts.Config, machine: machine.New(c, a.opts.Clock.Now()),
		instances: map[machine.InstanceID]*run.Instance{}, started: map[policy.App]started{}, answers: map[chan error]error{},
		toDisk: make(chan machine.Remember, 1), toStatus: make(chan snapshot, 1), outbox: make(chan func(), outboxMax),
	}
}

func (l *loop) run(outer context.Context) machine.ExitNode {
	defer close(l.done)
	defer context.AfterFunc(outer, func() { l.Shutdown(0) })()
	ctx, cancel := context.WithCancel(context.WithoutCancel(outer))
	l.crashed = func() bool { return context.Cause(outer) == ErrCrash }

	l.workers.Go(func() { l.watchStore(ctx) })
	l.workers.Go(func() { l.runStateWriter(ctx) })
	l.workers.Go(l.makeStatuses)
	flushHistory := l.history.start(l.Append, l.Journal)
	outboxEmpty := async.Go(func() {
		for send := range l.outbox {
			send()
		}
	})

	l.stepUntilExit(ctx)

	l.inbox.close()
	for _, i := range l.instances { // no app may run longer than its node
		i.Kill(run.ErrFenced)
	}
	for _, i := range l.instances {
		<-i.Done()
	}
	l.KillAt(0)
	flushHistory(!l.crashed())
	cancel()
	l.workers.Wait()
	async.ReceiveWithin(context.Background(), outboxEmpty, flushMax)
	return *l.exit
}

func (l *loop) stepUntilExit(ctx context.Context) {
	var shownAt machine.Instant // when the loop took its last snapshot for the status
	var shown uint64            // the state machine's Decided counter at the last snapshot
	show := func() {
		l.toStatus <- snapshot{l.machine.StatusFunc(), l.answers}
		l.answers, shown, shownAt = map[chan error]error{}, l.machine.Decided(), l.opts.Clock.Now()
	}
	for l.step(ctx); l.exit == nil; l.step(ctx) {
		now := l.opts.Clock.Now()
		if took := now.Sub(l.LastStep()); took > slowStep { // let inputs gather, or each one would cost a round over many apps
			time.Sleep(min(3*took, gatherMax, l.machine.Wake().Sub(now)))
			now = l.opts.Clock.Now()
		}
		sleep := l.machine.Wake().Sub(now)
		if len(l.instances) > 0 {
			sleep = min(sleep, sleepMax, l.config.Lease.Late)
		}
		var mayShow <-chan struct{} // nil: there is nothing new, or it is too early
		news, tooEarly := l.machine.Decided() != shown, statusEvery-now.Sub(shownAt)
		if len(l.answers) > 0 || news && tooEarly <= 0 {
			mayShow = l.idle
		} else if news {
			sleep = min(sleep, tooEarly)
		}
		select {
		case <-l.inbox.wake:
		case <-time.After(sleep):
		case <-mayShow:
			show()
		}
	}
	show()
	close(l.toStatus)
}

// step gives the inputs and the time to the state machine, and performs the resulting actions.
func (l *loop) step(ctx context.Context) {
	inputs := l.inbox.take()
	if l.crashed() {
		l.exit = &machine.ExitNode{Code: 1, Reason: ErrCrash.Error()}
		return
	}
	for _, in := range inputs {
		switch in := in.(type) {
		case reload:
			l.files, l.Runners, l.Cleanups = in.Config, in.Runners, in.Cleanups
			l.Idlers = in.Idlers
			l.renewInstances()
		case statusRequest:
			l.answers[in.answer] = nil
		case machine.StartFailed:
			delete(l.instances, in.Run)
		case machine.Exited:
			delete(l.instances, in.Run)
		}
	}
	now := l.opts.Clock.Now()
	l.lastStep.Store(int64(now))
	actions := l.machine.Step(now, inputs...)
	panicOnBug(l.machine.Check(), inputs, l.machine.Status)
	l.KillAt(l.machine.KillDeadline()) // arm the deadline before the actions, because this process may hang once an app runs
	l.fence.Store(int64(l.machine.Fence()))
	l.isAlone.Store(l.machine.IsAlone())
	l.byWall.Store(l.machine.FenceByWall())
	l.byStore.Store(int64(l.machine.FenceByStore()))
	for _, a := range actions {
		async.Offer(urgencyOf(a), struct{}{})
		l.perform(ctx, a)
	}
}

// urgencyOf returns async.Rush or async.Alert, or nil for what a node does on a quiet day.
func urgencyOf(a machine.Action) chan<- struct{} {
	switch a := a.(type) {
	case machine.SendHeartbeat, machine.SendPulse, machine.SteerData, machine.SteerSettings:
		return nil
	case machine.StopApp, machine.KillApp, machine.FreezeApp:
		return async.Rush
	case machine.Write:
		if a.Op == machine.OpRenew {
			return nil
		} else if a.Op == machine.OpClaim {
			return async.Rush
		}
	}
	return async.Alert
}

// panicOnBug panics if the state machine has found a bug in itself. A node that continued could start
// a second instance.
func panicOnBug(err error, inputs []machine.Input, status func() machine.Status) {
	if err == nil {
		return
	}
	var dump strings.Builder
	for _, in := range inputs {
		fmt.Fprintf(&dump, " %T %+v", in, in)
	}
	panic(fmt.Errorf("%w\nafter%s\nstatus %+v", err, &dump, status()))
}

// perform carries out an action. It decides nothing:
// each result goes back to the state machine as an input.
func (l *loop) perform(ctx context.Context, a machine.Action) {
	switch a := a.(type) {
	case machine.Write:
		if a.Op == machine.OpClaim {
			l.prepareStart(ctx, policy.App(a.Write.Record.Key.Name))
		}
		l.workers.Go(func() { l.write(ctx, a) }) // Go runs the newest goroutine first
	case machine.Read:
		l.workers.Go(func() { l.read(ctx, a) })
	case machine.Prove:
		l.workers.Go(func() {
			l.Post(machine.Proved{Node: a.Record.Node, Process: a.Record.Process, Gone: l.Prove(a.Record)})
		})
	case machine.Remember:
		select {
		case <-l.toDisk: // drop the queued state: the new state includes it
		default:
		}
		l.toDisk <- a
	case machine.StartApp:
		l.startApp(a)
	case machine.SteerJob:
		l.SteerJob(a)
	case machine.SteerData:
		if l.SteerData != nil {
			l.SteerData(a)
		}
	case machine.SteerSettings:
		l.SteerSettings(a)
	case machine.CheckAgain:
		l.CheckAgain(a)
	case machine.RetryCleanup:
		cleanup := l.Cleanups[a.App]
		l.workers.Go(func() {
			result := machine.CleanupRetried{App: a.App}
			if err := cleanup.Retry(); err != nil {
				result.Error, result.Fault = truncate(err.Error()), fault.Of(err)
			}
			l.Post(result)
		})
	case machine.StopApp:
		if i := l.instances[a.Run]; i != nil {
			i.Stop()
			i.AllowCleanup()
		}
	case machine.AllowRestart:
		if i := l.instances[a.Run]; i != nil {
			i.AllowRestart()
		}
	case machine.KillApp:
		if i := l.instances[a.Run]; i != nil && a.TooSlow {
			i.KillSlowStart(errors.New(a.Cause))
		} else if i != nil {
			i.Kill(fmt.Errorf("%w: %s", run.ErrFenced, a.Cause))
		}
	case machine.FreezeApp:
		if i := l.instances[a.Run]; i != nil {
			i.Freeze(func() { l.Post(machine.Frozen(a)) })
		}
	case machine.WatchFrozen:
		if i := l.instances[a.Run]; i != nil && l.Freezes != nil {
			l.watchFrozen(ctx, i, a)
		}
	case machine.ThawApp:
		if i := l.instances[a.Run]; i != nil {
			i.Thaw()
		}
	case machine.SendHeartbeat:
		if !trySend(l.outbox, func() { l.publish(a) }) { // safe to drop: the others notice a missed edition
			l.unsent.Add(1)
		}
	case machine.SendPulse:
		trySend(l.outbox, func() { _ = l.Pulse(a.Pulse, a.To...) }) // the next pulse follows soon
	case machine.Reply:
		var err error // a nil *Refusal would not be a nil error
		if a.Err != nil {
			err = a.Err
		}
		if c, waits := l.calls.LoadAndDelete(a.ID); waits {
			l.answers[c.(caller).answer] = err
		}
	case machine.TookEffect:
		if c, waits := l.calls.Load(a.ID); waits && c.(caller).onEffect != nil {
			c.(caller).onEffect()
		}
	case machine.Emit:
		l.Note(a.Event)
	case machine.ExitNode:
		l.exit = &a
	}
}

func (l *loop) write(ctx context.Context, a machine.Write) {
	if l.BeforeWrite != nil {
		l.BeforeWrite(ctx, a.Write.Record)
	}
	ctx, cancel := context.WithTimeout(ctx, l.config.Lease.Request)
	defer cancel()
	begun := l.opts.Clock.Now()
	rev, outcome, err := l.Store.CAS(ctx, a.Write)
	took := l.opts.Clock.Now().Sub(begun)
	l.opts.Metrics.CountWrite(a.Op, outcome, took)
	if outcome != policy.OutcomeOK || took > slowWrite {
		async.Offer(async.Alert, struct{}{})
	}
	if outcome == policy.OutcomeUnknown {
		Sleep(ctx, unknownPause)
	}
	l.Post(machine.Wrote{Req: a.Req, Outcome: outcome, Rev: rev})
	if outcome != policy.OutcomeOK {
		l.opts.Logger.Debug("a write to the store has failed", "op", string(a.Op), "key", a.Write.Record.Key.String(), "expect", a.Write.Expect, "outcome", outcome.String(), "cause", err)
	}
}

func (l *loop) read(ctx context.Context, a machine.Read) {
	ctx, cancel := context.WithTimeout(ctx, l.config.Lease.Request)
	defer cancel()
	record, err := l.Store.ReadVia(ctx, a.Key, a.Alt)
	l.Post(machine.ReadDone{Req: a.Req, OK: err == nil, Record: record})
}

func (l *loop) publish(a machine.SendHeartbeat) {
	if err := l.Publish(a.Heartbeat, a.To...); err != nil {
		l.opts.Logger.Debug("could not send a heartbeat", "err", err)
	}
}

// prepareStart uses the time that the store needs to confirm a claim.
func (l *loop) prepareStart(ctx context.Context, app policy.App) {
	if runner, ok := l.Runners[app].(run.Preparer); ok {
		l.workers.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, l.config.Lease.Request)
			defer cancel()
			runner.Prepare(ctx, run.Start{App: app, Node: l.config.Self, Cluster: l.config.Cluster})
		})
	}
}

func (l *loop) startApp(a machine.StartApp) {
	runner, ok := l.Runners[a.App]
	if a.Idle {
		runner, ok = l.Idlers[a.App]
	}
	if !ok {
		l.Post(machine.StartFailed{Run: a.Run, Reason: "the app has no command, and no Go program has registered it"})
		return
	}
	if conflict := l.Conflict(a.App); conflict != "" {
		l.Post(machine.StartFailed{Run: a.Run, Reason: conflict})
		return
	}
	if app, ok := l.files.App(a.App); ok && app.Schedule.IsSet() && !a.Schedule.IsSet() {
		l.Post(machine.StartFailed{Run: a.Run, Reason: "it has a schedule in this node's files, but not in the cluster. Give it the key nodes, and run: regent apply"})
		return
	}
	if applying.LosesOrder(l.files, a.App, a.Together) {
		l.Post(machine.StartFailed{Run: a.Run, Reason: "its group (with) in this node's files differs from the cluster's. Give all nodes the same file, and run: regent apply"})
		return
	}
	l.starts.Store(a.App, a)
	s := run.Start{
		App: a.App, Node: l.config.Self, Cluster: l.config.Cluster, Session: a.Session, Epoch: a.Epoch,
		StartType: a.StartType, From: a.From, Phases: a.Phases,
	}
	if app, ok := l.files.App(a.App); ok && app.Args != "" {
		s.Args = []byte(app.Args)
	}
	if a.Session == "" { // a local app has no specification
		s.Phases = l.files.Phases(a.App)
	}
	var i *run.Instance
	var body *jobBody
	if a.Schedule.IsSet() {
		body = &jobBody{}
		l.renewBody(a.App, body)
		i = l.StartJob(a, body, s, l.hasLease)
	} else {
		i = runner.Start(s)
	}
	l.instances[a.Run], l.started[a.App] = i, started{a.Run, body}
	if a.Idle {
		delete(l.started, a.App) // a reload has nothing to renew
	}
	l.active.Store(a.App, func() bool {
		return !a.Idle && i.Ready() && (a.Session == "" || l.hasLease())
	})
	if a.HoldCleanup || body == nil && !a.Idle && a.Session != "" && l.hasJobs(a.App) {
		i.HoldCleanup()
	}
	l.workers.Go(func() { l.reportStuck(a, i) })
	l.workers.Go(func() { l.reportReplaced(a.App, i) })
	if l.Cleanups[a.App] != nil && !a.Idle || body != nil { // a reload may give a job a cleanup
		l.workers.Go(func() {
			<-i.Gone()
			l.Post(machine.CleanupBegun{Run: a.Run})
			<-i.Detached()
			l.Post(machine.CleanupDetached{Run: a.Run})
		})
	}
	unfit := l.examineAfter(a.App, i)
	l.workers.Go(func() {
		l.follow(a.Run, i)
		l.active.Delete(a.App)
		if err := i.Result().StopErr; err != nil {
			l.opts.Logger.Warn("the app was killed in a planned stop", "app", string(a.App), "cause", err)
			l.Post(machine.Remarked(trouble.KilledInStop(err).About(a.App)))
		}
		if err := i.Result().CleanupErr; err != nil {
			l.Post(machine.CleanupFailed{Run: a.Run, Error: truncate(err.Error()), Fault: fault.Of(err)})
		}
		if e := i.Result(); e.Started {
			l.Post(machine.Exited{Run: a.Run, WrongData: errors.Is(e.Err, appdata.ErrRefused), Fault: fault.Of(e.Err), Unfit: !e.Normal && unfit(), Normal: e.Normal, UnitFinished: e.UnitFinished, Unhealthy: e.Unhealthy, Status: e.Status, Cause: e.Cause, Reason: truncate(e.Reason)})
		} else {
			l.Post(machine.StartFailed{Run: a.Run, WrongData: errors.Is(e.Err, appdata.ErrRefused), Fault: fault.Of(e.Err), Unfit: unfit(), NeverReady: e.NeverReady, Status: e.Status, Cause: e.Cause, Reason: truncate(e.Reason)})
		}
	})
}

// hasLease reports whether the node is within its deadline. Any goroutine may call it.
func (a *Agent) hasLease() bool {
	return a.opts.Clock.Now() < a.Fence() && a.opts.Clock.Wall() < a.byWall.Load()
}

// examineMax is how long the report of a failure waits for Unfit.
const examineMax = 500 * time.Millisecond

// examineAfter asks Unfit as soon as an instance has failed, because the cause may be gone after the cleanup.
// A stop or a lost lease is no failure, and its report must not wait. Call the result once, after the instance's end.
func (l *loop) examineAfter(app policy.App, i *run.Instance) (unfit func() bool) {
	answer := make(chan bool, 1)
	go func() {
		<-i.Gone()
		ordered := errors.Is(context.Cause(i.Ending()), run.ErrStopped) || errors.Is(i.Killed(), run.ErrFenced)
		answer <- !ordered && l.Unfit != nil && l.Unfit(app)
	}()
	return func() bool {
		for begun := time.Now(); ; {
			select {
			case found := <-answer:
				return found
			case <-time.After(l.config.Lease.Kill / 3): // the node must confirm a kill in time
				if i.Killed() != nil || time.Since(begun) > examineMax {
					return false
				}
			}
		}
	}
}

// reportStuck tells the state machine if a process survives SIGKILL, and logs that once a minute.
func (l *loop) reportStuck(a machine.StartApp, i *run.Instance) {
	var pid int
	for again := (<-chan time.Time)(nil); ; again = time.After(time.Minute) {
		select {
		case <-i.Done():
			return
		case pid = <-i.Stuck():
			l.Post(machine.Stuck{Run: a.Run, PID: pid})
		case <-again:
		}
		l.opts.Logger.Error("a process survives SIGKILL: the app is blocked until the process ends", "app", string(a.App), "pid", pid)
	}
}

// follow reports an instance's progress and health to the state machine until the instance ends.
func (l *loop) follow(id machine.InstanceID, i *run.Instance) {
	executed, started, conditions := i.Executed(), i.Started(), i.Conditions()
	var pause <-chan time.Time
	reportExecuted := func() {
		if executed != nil && i.IsCommand() { // other apps are executed only at the end of their own start
			l.Post(machine.Executed{Run: id})
		}
		executed = nil
	}
	for {
		select {
		case <-executed:
			reportExecuted()
		case <-started:
			reportExecuted()
			select {
			case c := <-i.Conditions(): // report this first, or the started app would still show "not ready"
				l.Post(machine.Checked{Run: id, Condition: c})
			default:
			}
			l.Post(l.describeStart(id, i))
			started = nil
		case c := <-conditions:
			l.Post(machine.Checked{Run: id, Condition: c})
			conditions, pause = nil, time.After(conditionEvery)
		case p := <-i.Presences():
			l.Post(machine.PresenceChanged{Run: id, Presence: p})
		case <-i.Extended():
			l.Post(machine.Extended{Run: id, Limit: i.StartExtension()})
		case <-pause:
			conditions = i.Conditions()
		case <-i.Done():
			return
		}
	}
}

func (l *loop) watchStore(ctx context.Context) {
	for ctx.Err() == nil {
		err := l.Store.Watch(ctx, func(v policy.View) { l.Post(machine.Viewed{View: v}) })
		l.Post(machine.Viewed{View: policy.View{Lost: fmt.Sprint(err)}})
		Sleep(ctx, watchRetry)
	}
}

func (l *loop) runStateWriter(ctx context.Context) {
	for broken := false; ; {
		select {
		case <-ctx.Done():
			return
		case r := <-l.toDisk:
			err := l.Save(r.Memory)
			l.Post(machine.Remembered{Req: r.Req, OK: err == nil})
			if err != nil && !broken {
				l.opts.Logger.Error("can't write the state file", "err", err)
			} else if err == nil && broken {
				l.opts.Logger.Info("the state file can be written again")
			}
			broken = err != nil
		}
	}
}

// snapshot is the data for one status. In a large cluster, making a status can take longer than the
// lease lasts. So the loop only copies the data, and makeStatuses does the work.
type snapshot struct {
	status  func() machine.Status
	answers map[chan error]error
}

func (p snapshot) answer() {
	for caller, err := range p.answers {
		caller <- err
	}
}

// makeStatuses turns snapshots into statuses. It answers a caller only when the status shows the
// effect of the call, and earlier heartbeats are sent. The caller may ask another node next, and that
// node should know the effect by then.
func (l *loop) makeStatuses() {
	defer close(l.outbox)
	for p := range l.toStatus {
		begun := time.Now()
		l.status.Store(new(p.status()))
		close(*l.changed.Swap(new(make(chan struct{}))))
		if len(p.answers) > 0 && !trySend(l.outbox, p.answer) {
			p.answer() // the outbox is full, so don't wait for the heartbeats
		}
		time.AfterFunc(9*time.Since(begun), func() { l.idle <- struct{}{} }) // use at most a tenth of a core
	}
}
