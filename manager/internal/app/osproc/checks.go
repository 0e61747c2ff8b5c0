package osproc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// startChecks prepares the checks of an instance, and adds their variables to the execCall. end() returns
// when no process of a check is left.
func (r *Runner) startChecks(i *run.Instance, s run.Start, login NATS, id identity, call *execCall) (end func(), err error) {
	checks, socket := r.Command.Checks, newNotifySocket(&r.closingSockets)
	socket.excerpts = r.Excerpts
	r.Excerpts.keep(policy.ExcerptCheck, "") // those of the last instance
	r.Excerpts.keep(policy.ExcerptStatus, "")
	if checks.Ready.Notify || checks.Health.Notify {
		if err := socket.awaitOpen(i.Ending(), func() error { return socket.open(r.Files, id, i) }); err != nil {
			return nil, fmt.Errorf("create NOTIFY_SOCKET, a Unix datagram socket: %w", err)
		}
		call.setenv("NOTIFY_SOCKET", socket.conn.LocalAddr().String())
	}
	if checks.Health.Notify {
		call.setenv("WATCHDOG_USEC", fmt.Sprint(checks.Health.Interval.Microseconds()))
	}
	commands := &execChecks{runner: r, instance: i.Ending(), start: s, recordAs: s.App, kind: policy.ExcerptCheck, login: login, id: id, busy: make(chan struct{}, 1)}
	probe := func(c policy.Check, message string, byNetwork func(policy.Check) run.Probe) run.Probe {
		if c.Notify {
			return socket.expect(message)
		}
		return commands.probeOf(c, byNetwork)
	}
	ready, health := probe(checks.Ready, messageReady, run.NetworkProbe), probe(checks.Health, messageAlive, run.HealthProbe)
	i.Watch(r.Command.body().checks(ready, health))
	return func() {
		i.EndChecks()
		commands.awaitLast(i)
		socket.close()
	}, nil
}

// Watch repeats a check that belongs to no instance, until ctx ends. The check's processes are recorded under
// no app's name, so that a check on a hung mount holds up no cleanup.
func (r *Runner) Watch(ctx context.Context, c policy.Check, s run.Start, report func(error)) {
	id, noUser := unlessEnded(ctx, r.Command.user().lookup)
	commands := &execChecks{runner: r, instance: ctx, start: s, recordAs: "regent@check", kind: policy.ExcerptEligible, id: id, busy: make(chan struct{}, 1)}
	if len(c.Exec) == 0 { // an earlier check may have been a command
		r.Excerpts.keep(policy.ExcerptEligible, "")
	}
	probe := commands.probeOf(c, run.NetworkProbe)
	if len(c.Exec) > 0 && noUser != nil {
		probe = func(context.Context) error { return noUser }
	}
	run.Attempts(ctx, c, probe)(func(err error) bool { report(err); return true })
	_ = samehost.AwaitDisk(time.Second, func() error { commands.busy <- struct{}{}; return nil }) // the last attempt is being killed
}

func (e *execChecks) probeOf(c policy.Check, byNetwork func(policy.Check) run.Probe) run.Probe {
	if len(c.Exec) > 0 {
		return func(ctx context.Context) error { return e.probe(ctx, c.Exec) }
	}
	if c.CAFile != "" && !filepath.IsAbs(c.CAFile) {
		c.CAFile = filepath.Join(e.runner.Command.Dir, c.CAFile)
	}
	return byNetwork(c)
}

func (c *execCall) setenv(name, value string) {
	c.Env = slices.DeleteFunc(c.Env, func(v string) bool { return strings.HasPrefix(v, name+"=") })
	c.Env = append(c.Env, name+"="+value)
}

// execChecks runs the checks of one instance that are commands, one at a time. The node records each
// check's process group like an app's, so the check is killed if the node dies. A check has the same
// resource limits as the app, but in a separate cgroup, so a busy app can't starve it.
type execChecks struct {
	runner   *Runner
	instance context.Context // ends when the instance is stopped or killed
	start    run.Start
	recordAs policy.App
	login    NATS
	id       identity
	kind     policy.ExcerptKind  // of the output
	quote    func(*child) string // what the excerpt has of the output; nil: the last lines

	busy    chan struct{} // holds a value until the last check's processes are gone
	last    atomic.Pointer[child]
	running atomic.Bool // true while the check's program is looked up or runs; a timeout is then the app's fault
}

// probe runs the check command once. It returns when ctx ends, even if SIGKILL can't end the command,
// for example on a hung disk.
func (e *execChecks) probe(ctx context.Context, args []string) error {
	untilKill, kill := context.WithCancel(context.Background())
	defer kill()
	result := make(chan error, 1)
	var output string // valid when there is a result
	if async.Send(ctx, e.busy, struct{}{}) {
		go func() {
			var err error
			output, err = e.runOnce(untilKill, args)
			result <- err
			<-e.busy
		}()
	}
	select {
	case err := <-result:
		if ctx.Err() == nil { // the end of the instance must not remove what explains that end
			e.runner.Excerpts.keep(e.kind, output)
		}
		return err
	case <-ctx.Done():
		if ctx.Err() == context.DeadlineExceeded {
			e.runner.Excerpts.keep(e.kind, "")
		}
		if !e.running.Load() {
			return fmt.Errorf("%w within its timeout", policy.ErrNotChecked)
		}
		return ctx.Err()
	}
}

// awaitLast waits until the processes of the last check are gone. If one survives SIGKILL, the instance
// doesn't count as ended, so the app can't start again.
func (e *execChecks) awaitLast(i *run.Instance) {
	if c := e.last.Load(); c != nil && len(e.busy) > 0 {
		go c.reportIfStuck(i)
	}
	e.busy <- struct{}{}
}

// runOnce returns the last lines only of a command that has failed.
func (e *execChecks) runOnce(ctx context.Context, args []string) (output string, _ error) {
	r := e.runner
	e.running.Store(true) // the program may be on a disk that hangs
	call, err := unlessEnded(e.instance, func() (execCall, error) {
		return SideCommand(r.Command.App, args).resolve(e.start, e.login, e.id)
	})
	e.running.Store(false)
	if err != nil {
		return "", err
	}
	c, err := r.Pool.newChild(call)
	if err != nil {
		return "", fmt.Errorf("%w: %w", policy.ErrNotChecked, err)
	}
	c.group.App, c.group.Local = e.recordAs, e.start.Session == ""
	c.claimMark()
	call.Mark = c.mark
	e.last.Store(c)
	// Kill the cgroup too: a process outside the group could use ptrace to keep the check and the app from ending.
	defer context.AfterFunc(ctx, func() { c.kill(); c.killOutsiders() })()
	drain := c.readOutput(func(stream io.Reader, _ bool) { discardSlowly(stream) })
	c.limiter = samehost.NewLimiter(r.Command.Limits, r.NodeRun, c.group.Cgroup)
	defer c.limiter.Remove()
	if err = r.record(e.instance, c); err == nil {
		err = r.limits().apply(c, &call)
	}
	if err != nil {
		err = fmt.Errorf("%w: %w", policy.ErrNotChecked, err)
	} else {
		e.running.Store(true)
		if err = c.execute(call); err == nil {
			<-c.exited
		}
	}
	state := c.killAndReap()
	waitWhile(func() bool { return c.killOutsiders() || !c.group.Cgroup.Empty() }) // a stuck process must fail the next checks
	c.mark.Release()
	e.running.Store(false)
	exit := r.limits().explain(c, run.Result{Reason: state.String()})
	r.Groups.Remove(c.group)
	drain()
	if err != nil || state.Success() {
		return "", err
	}
	if e.quote != nil {
		return e.quote(c), errors.New(exit.Reason)
	}
	return c.lastLines(), errors.New(exit.Reason)
}

// discardSlowly reads a stream with pauses: a check that prints endlessly must not use up the node's CPU.
func discardSlowly(stream io.Reader) {
	for {
		if _, err := io.CopyN(io.Discard, stream, 1<<20); err != nil {
			return
		}
		time.Sleep(floodPause)
	}
}

const floodPause = 5 * time.Millisecond
