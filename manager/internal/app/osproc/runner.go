// Package osproc (not for users) runs apps that are commands of the operating system. A program that uses a [Runner]
// must call [Main] first. For a systemd unit or a Compose project, the process is a stand-in: see body.go.
//
// Each instance is a new process group. It is done when every process of the group is gone, not only
// the first. A process that leaves the group (setsid, as daemons do) ends with the app only if the
// app has a cgroup.
//
// On Linux the group or its cgroup is recorded before the command is executed, so it never survives the node: see
// samehost/node_killed_linux.go. On other systems nothing kills the command when the node dies. On
// Windows only the first process is known, and every stop is a kill.
//
// Only the names in the API of package manager are meant for users.
package osproc

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata/trap"
)

// Runner starts instances of one command. It implements run.Runner.
type Runner struct {
	Command Command
	NodeRun policy.Nonce // names the cgroups for the limits
	Groups  Groups       // required
	Pool    *Pool        // required
	Cleanup run.Cleanup  // may be nil
	// ArrangeFirst says that Cleanup.Arrange may bring the program or its directory, as a mount does.
	ArrangeFirst bool
	// Files is the absolute path of a directory. Each instance gets a directory for its login there.
	Files string
	// NATS writes the login of an instance into dir, with mode 0600. ctx ends before dir is removed.
	// nil: the command gets no login.
	NATS func(ctx context.Context, s run.Start, dir string) (NATS, error)
	// Output is called for each line that the command prints, one call at a time per stream. It
	// must not block, because the command would then block too. nil drops the output.
	Output   func(line string, stderr bool)
	Excerpts Excerpts
	// OnStart is called for each instance before Output gets its first line. It may be nil.
	OnStart func(run.Start)

	closingSockets atomic.Int32
	warnedOfLogins atomic.Bool
	inAdvance      atomic.Pointer[chan *preparation] // set while Prepare runs
}

// Groups records every process group, so that another process can kill the group if the node dies.
// samehost.Groups and warden.Client implement it. The methods must be safe for concurrent use.
type Groups interface {
	// Add records a group. After an error the command is not executed.
	Add(group samehost.Group) error
	// Remove records that the group is gone, and removes its cgroup.
	Remove(group samehost.Group)
}

// NATS has a command's connection data for the cluster's NATS. Creds, CA, Cert and Key are paths of
// files.
type NATS struct {
	URL                  string // servers, separated by commas
	Inbox                string // prefix of the subjects for replies
	Creds, CA, Cert, Key string
}

// errHelperDied means that somebody killed the exec helper, or that it ran out of memory.
var errHelperDied = errors.New("the process ended before it could execute the command")

// Start implements run.Runner. If the program or the directory is missing or can't be used, the
// error of the failed start names it and wraps fs.ErrNotExist or fs.ErrPermission.
func (r *Runner) Start(s run.Start) *run.Instance {
	if r.OnStart != nil {
		r.OnStart(s)
	}
	return run.Launch(r.Command.Stop.Timeout, func(i *run.Instance) (run.Result, error) {
		exit, err := r.runToEnd(i, s)
		r.Excerpts.keepExit(i, s, exit)
		return exit, err
	})
}

func (r *Runner) runToEnd(i *run.Instance, s run.Start) (run.Result, error) {
	if err := awaitTurn(i, r.Command.turnMax()); err != nil {
		return run.Result{}, err
	}
	p := r.takePreparation(i.Ending(), s)
	defer r.discard(p)
	if err := r.prepareLogin(i.Ending(), s, p); err != nil {
		return run.Result{}, err
	}
	arrange := sync.OnceValue(func() error { return i.ArrangeCleanup(r.Cleanup, s) })
	if r.ArrangeFirst && arrange() != nil {
		return run.Result{}, arrange()
	}
	call, err := unlessEnded(i.Ending(), func() (execCall, error) { return r.Command.body().call(s, p.login, p.id) })
	if err != nil {
		return run.Result{}, err
	}
	endChecks, err := r.startChecks(i, s, p.login, p.id, &call)
	if err != nil {
		return run.Result{}, err
	}
	defer endChecks()
	if err := arrange(); err != nil {
		return run.Result{}, err
	}
	c := p.helper
	if p.helper = nil; c == nil {
		c = r.Pool.takeSpare(i.Ending())
	}
	if c == nil {
		if running, forget := r.startInCgroup(i, s, call); running != nil {
			defer forget()
			return r.supervise(i, s, running, call)
		}
		c = r.Pool.take(i.Ending())
	}
	if c != nil {
		// If the process has died while it waited, try again with a new one.
		if exit, err := r.supervise(i, s, c, call); !errors.Is(err, errHelperDied) || i.Ending().Err() != nil {
			return exit, err
		}
	}
	if c, err = r.Pool.newChild(call); err != nil {
		return run.Result{}, err
	}
	return r.supervise(i, s, c, call)
}

// supervise runs the command in a child, and returns when all processes of its group have ended.
func (r *Runner) supervise(i *run.Instance, s run.Start, c *child, call execCall) (exit run.Result, _ error) {
	b := r.Command.body()
	c.group.App, c.group.Local, c.group.Unit = s.App, s.Session == "", b.sealed()
	go c.reportIfStuck(i)
	i.OnKill(func(error) { c.kill() })
	drain := c.readOutput(r.copyLines)
	defer func() {
		drain()
		if needsLastLines(i, s) {
			exit.LastLines = c.lastLines()
		}
	}()
	c.limiter = samehost.NewLimiter(r.Command.Limits, r.NodeRun, c.group.Cgroup)
	defer c.limiter.Remove()
	defer r.Groups.Remove(c.group)
	defer b.followLogins(i, c)()
	call.Mark = c.mark
	r.warnOfLogins(s, c)
	began, forbidFreeze := time.Now(), func() {}
	pauses := pause.Of(i.Ending())
	if pauses.IsWanted() {
		defer pauses.Attach(r.pauseTarget(i, c))()
	}
	var ownEnd atomic.Pointer[time.Time]
	ownEnd.Store(&time.Time{})
	pauses.WatchEnds(func() time.Time { return r.Command.lastOwnEnd(*ownEnd.Load()) })
	if f := b.freezer(c, pauses.IsWanted()); f != nil {
		forbidFreeze = i.AllowFreeze(f)
	}
	i.AllowRecovery(r.Command.Checks, func() trap.Recovery { return r.Command.recoveryOf(b.processes(c)) })
	if err := r.startBody(i, b, c, call); err != nil {
		forbidFreeze()
		return run.Result{StopErr: b.stopError(c.killAndReap())}, err
	}
	go watchProgram(i, b, c)
	async.Receive(i.Ending(), c.exited)
	endedAt := time.Now()
	i.EndChecks()
	forbidFreeze()
	unfinished := !s.Due.IsZero() && r.awaitLeftovers(i, c)
	stopped := i.Ending().Err() != nil
	if stopped {
		c.signalStop(cmp.Or(signalNamed(r.Command.Stop.Signal), syscall.SIGTERM), call)
		<-c.exited
	}
	ran, left := time.Since(began), !stopped && (unfinished || s.Due.IsZero() && b.leftProcesses(c))
	killed := i.Killed()
	// The whole group got the stop signal, so every process may use the full stop timeout.
	waitWhile(func() bool { return stopped && i.Killed() == nil && b.stillStops(c) })
	switch state := c.killAndReap(); {
	case killed != nil:
		return run.Result{Started: true, Reason: "killed: " + killed.Error()}, nil
	case stopped && b.stopError(state) != nil:
		return run.Result{Started: true, Reason: "killed: " + b.stopError(state).Error(), StopErr: b.stopError(state)}, nil
	case stopped:
		return r.limits().explain(c, run.Result{Started: true, Normal: true, Reason: "stopped: " + state.String()}), nil
	default:
		result := r.limits().explain(c, c.exitOf(state, ran, left, r.Command.isDaemonUnit()))
		isFinishedRun := result.Normal && !s.Due.IsZero()
		if !isFinishedRun && !wasSignaledToEnd(result) {
			ownEnd.Store(&endedAt)
		}
		return result, nil
	}
}

// startBody records the child's group, and only then lets the child execute the command.
func (r *Runner) startBody(i *run.Instance, b body, c *child, call execCall) error {
	detach := context.AfterFunc(i.Ending(), c.kill) // there is no command yet that could handle a stop signal
	if err := r.record(i.Ending(), c); err != nil {
		return err
	}
	if err := i.Ending().Err(); err != nil {
		return err
	}
	if err := r.limits().apply(c, &call); err != nil {
		return err
	}
	return b.start(i, c, call, detach)
}

// turns limits how many commands start at the same time. Hundreds of starts at once would delay the
// renewals of the lease, and would slow each other down until they time out.
var turns = make(chan struct{}, 2*runtime.GOMAXPROCS(0))

// turnMax is shorter for a unit, whose start also covers the time that the service needs to get ready.
func (c Command) turnMax() time.Duration {
	if _, isUnit := c.body().(unitBody); isUnit {
		return 200 * time.Millisecond
	}
	return time.Second
}

func awaitTurn(i *run.Instance, limit time.Duration) error {
	if !async.Send(i.Ending(), turns, struct{}{}) {
		return i.Ending().Err()
	}
	go func() {
		select {
		case <-i.Executed():
		case <-i.Done():
		case <-time.After(limit): // a start that hangs must not hold up the others
		}
		<-turns
	}()
	return nil
}

// unlessEnded returns the result of read(), or gives up when ctx ends. A kill must not wait for a disk that hangs.
func unlessEnded[T any](ctx context.Context, read func() (T, error)) (none T, _ error) {
	var result T
	if err := samehost.AwaitDiskOrUndo(ctx, math.MaxInt64, func() (err error) { result, err = read(); return err }, func() {}); err != nil {
		return none, err
	}
	return result, nil
}

// filesMax limits the time to write an instance's login files or its cleanup file. If the disk hangs,
// the start fails, and another node can start the app.
const filesMax = 5 * time.Second

// removeFiles removes a directory of an instance. If that fails, the node removes it at its next start.
func removeFiles(dir string) { samehost.Tidying.Do(func() { _ = os.RemoveAll(dir) }) }

// writeLogin writes the NATS login files of an instance. It gives up after filesMax, or when ctx ends.
func (r *Runner) writeLogin(ctx context.Context, s run.Start, id identity) (_ NATS, remove func(), _ error) {
	var dir string
	var login NATS
	inUse, release := context.WithCancel(context.Background())
	undo := func() {
		release()
		removeFiles(dir)
	}
	write := func() (err error) {
		if dir, err = os.MkdirTemp(r.Files, "start-"); err != nil { // mode 0700
			return fmt.Errorf("write the app's files: %w", err)
		}
		if login, err = r.NATS(inUse, s, dir); err != nil {
			return err
		}
		return id.own(dir)
	}
	if err := samehost.AwaitDiskOrUndo(ctx, filesMax, write, undo); err != nil {
		release() // a renewal of the login must not wait for this write
		return NATS{}, nil, err
	}
	return login, undo, nil
}

// lineMax is the length in bytes at which a line is cut into several. Otherwise output without
// newlines would never appear and could fill the memory.
const lineMax = 16 << 10

// copyLines gives each line of a stream to Output. The last line need not end with a newline.
func (r *Runner) copyLines(stream io.Reader, stderr bool) {
	b := bufio.NewReaderSize(stream, lineMax)
	for cut := false; ; {
		part, err := b.ReadSlice('\n')
		text := strings.TrimSuffix(strings.TrimSuffix(string(part), "\n"), "\r")
		if r.Output != nil && (text != "" || err == nil && !cut) {
			r.Output(text, stderr)
		}
		cut = errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !cut {
			return
		}
	}
}
