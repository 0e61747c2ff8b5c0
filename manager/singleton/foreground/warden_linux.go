package foreground

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/tripwire"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/candidate"
)

const (
	wardenName     = "regent-run-warden"
	socketVariable = "REGENT_WARDEN_SOCKET"

	wardenLate    = 200 * time.Millisecond // the kernel kills a warden that has not acted this long after the deadline
	updateGrace   = 5 * time.Millisecond   // on a busy host, a later deadline may wait in the socket
	frozenAfter   = 250 * time.Millisecond // a candidate that needs longer to take a result may be frozen
	lockAfter     = 500 * time.Millisecond // standbys and short jobs don't lock their memory
	shutdownGrace = 200 * time.Millisecond
	restMax       = 10 * time.Second // after SIGTERM, the rest of the group may outlive the first one this long
)

// Main must be the first call in main. In a warden it never returns.
func Main(connect Connect) {
	if len(os.Args) > 1 && os.Args[0] == checkName && os.Getenv(samehost.ParentVariable) != "" {
		becomeCheck(os.Args[1:])
	}
	if _, ok := samehost.StartedAs(wardenName); !ok {
		return
	}
	runtime.LockOSThread() // the kernel kills the command when the thread that started it ends
	debug.SetGCPercent(30)
	fd, _ := strconv.Atoi(os.Getenv(socketVariable))
	unix.CloseOnExec(fd)
	_ = errors.Join(os.Unsetenv(socketVariable), os.Unsetenv(samehost.ParentVariable))
	w := &warden{socket: os.NewFile(uintptr(fd), "candidate"), messages: make(chan message), events: make(chan os.Signal, 16), calls: make(chan func()), connect: connect}
	if err := w.run(); err != nil {
		fmt.Fprintln(os.Stderr, "regent: warden:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

type warden struct {
	socket     *os.File
	messages   chan message // closed when the candidate has died
	events     chan os.Signal
	calls      chan func() // other goroutines have the loop call these
	wake, kill *leaseclock.Signal
	terminal   *terminal

	connect    Connect
	disconnect context.CancelFunc
	certify    func(e candidate.Ended, died bool) error // nil if the command has not started

	start
	deadline time.Duration
	warned   bool             // the command has got OnLost, so the deadline can't move later
	gotInt   bool             // the candidate has passed SIGINT on
	askedAt  time.Time        // when it last passed SIGINT or SIGQUIT on
	gotTerm  bool             // the command has got SIGTERM
	pid      int              // of the command's first process, and of its group
	status   *unix.WaitStatus // set when that process has ended
	restEnds <-chan time.Time
	stopEnds <-chan time.Time

	endHealth context.CancelFunc
	check     execCheck
	hung      string // why the health check has stopped the command

	killsGroup, wakesCandidate tripwire.Wire
}

func (w *warden) run() error {
	var noWake, noKill error
	w.wake, noWake = leaseclock.NewWake()
	w.kill, noKill = leaseclock.NewKill()
	if err := errors.Join(noWake, noKill); err != nil {
		return err
	}
	samehost.AdoptOrphans()
	signal.Notify(w.events, unix.SIGCHLD, unix.SIGCONT)
	for _, s := range Signals {
		if !signal.Ignored(s) { // the command inherits an ignored signal, as under nohup
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
	terms := make(chan os.Signal, 1)
	if !signal.Ignored(unix.SIGTERM) {
		signal.Notify(terms, unix.SIGTERM)
	}
	w.terminal = openTerminal()
	go w.read()
	time.AfterFunc(lockAfter, func() { samehost.ReleaseProgramPages(); samehost.LockMemory() })
	first, alive := <-w.messages
	if !alive || first.Start == nil {
		return nil
	}
	w.start = *first.Start
	w.setDeadline(first.Deadline)
	_ = json.NewEncoder(w.socket).Encode(report{Starts: true})
	result, started := w.startCommand()
	if started {
		signal.Ignore(unix.SIGTTOU, unix.SIGPIPE)
		_ = json.NewEncoder(w.socket).Encode(report{StartedAt: samehost.Boottime()})
		w.watch(w.Watched)
		w.startHealth()
		result, alive = w.supervise()
		if w.IsJob && result.Outcome == candidate.Failed && !result.Terminated && !result.Hung {
			// At a shutdown all processes get SIGTERM, and the command may be the first.
			result.Terminated = async.ReceiveWithin(context.Background(), terms, shutdownGrace)
		}
	}
	alive = alive && json.NewEncoder(w.socket).Encode(report{Result: &result}) == nil
	if !started || alive && result.Outcome == candidate.Killed {
		return nil
	}
	// A working candidate kills this process as soon as it has the result. Otherwise a finished job could run again.
	for frozen := time.After(frozenAfter); alive && frozen != nil; {
		select {
		case _, alive = <-w.messages:
		case <-frozen:
			frozen = nil
		}
	}
	_ = w.kill.Arm(samehost.Boottime() + 11*time.Minute) // above the longest lease, in case something hangs
	if err := w.certify(result.Ended, !alive); err != nil {
		return fmt.Errorf("the command is gone, but the standbys must wait for the end of the lease: %w", err)
	}
	return nil
}

// watch replaces the warden's connection.
func (w *warden) watch(watched any) {
	if w.disconnect != nil {
		w.disconnect()
	}
	text, _ := json.Marshal(watched)
	ctx, cancel := context.WithCancel(context.Background())
	w.certify, w.disconnect = w.connect(ctx, text), cancel
}

func (w *warden) read() {
	defer close(w.messages)
	for in := json.NewDecoder(w.socket); ; {
		var m message
		if in.Decode(&m) != nil {
			return
		}
		w.messages <- m
	}
}

// next returns when the warden must act.
func (w *warden) next() time.Duration {
	if w.OnLost != 0 && !w.warned {
		return max(w.deadline-w.Warning, 1)
	}
	return w.deadline
}

func (w *warden) setDeadline(deadline time.Duration) {
	if !w.warned || deadline < w.deadline {
		w.deadline = deadline
	}
	if errors.Join(w.wake.Arm(w.next()), w.kill.Arm(w.deadline+wardenLate)) != nil {
		panic("can't set the timers of the warden") // the kernel then kills the command
	}
}

func (w *warden) startCommand() (_ Result, started bool) {
	if samehost.Boottime() >= w.next() { // the candidate was frozen after its claim
		return Result{Ended: candidate.Ended{Outcome: candidate.Killed, Text: "has not started, because the lease has ended", At: w.next()}}, false
	}
	attr := &syscall.ProcAttr{Env: w.environment(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}}
	w.terminal.giveAtStart(attr.Sys)
	err := w.layTripwires()
	if err == nil {
		samehost.Unprotected(func() { w.pid, err = syscall.ForkExec(string(w.Path), convert[string](w.Args), attr) })
	}
	if err != nil {
		text := fmt.Sprintf("can't start: %s: %v", w.Path, err)
		if errors.Is(err, unix.ENOENT) {
			text += ". Is its interpreter missing?"
		} else if errors.Is(err, unix.ENOEXEC) {
			text += ". A script must begin with a line such as #!/bin/sh"
		}
		w.terminal.takeBack(0)
		return Result{Ended: candidate.Ended{Text: text, At: samehost.Boottime()}, Code: ExitCode(err)}, false
	}
	_ = w.killsGroup.Aim(-w.pid) // the group exists until this process reaps the command
	return Result{}, true
}

func (w *warden) environment() []string {
	env := os.Environ()
	for _, v := range convert[string](w.Env) {
		name, _, _ := strings.Cut(v, "=")
		env = append(slices.DeleteFunc(env, func(old string) bool { return strings.HasPrefix(old, name+"=") }), v)
	}
	return env
}

// layTripwires prepares for the death of this process. The command's group gets its wire when it exists.
func (w *warden) layTripwires() (err error) {
	if w.killsGroup, err = tripwire.New(unix.SIGKILL); err != nil {
		return err
	}
	if w.wakesCandidate, err = tripwire.New(unix.SIGCONT); err != nil {
		return err
	}
	_ = w.wakesCandidate.Aim(os.Getppid()) // fails only if the candidate has died, which the socket tells
	return nil
}

// supervise returns when all processes of the command are gone. alive is false if the candidate has died.
func (w *warden) supervise() (_ Result, alive bool) {
	var due <-chan time.Time
	for {
		// The timers are early. Set them together, before they postpone themselves, so that wake always comes before kill.
		var postpone <-chan time.Time
		if left := w.next() - samehost.Boottime(); left > 0 {
			w.setDeadline(w.deadline)
			postpone = time.After(max(left/5, time.Millisecond))
		} else if due == nil {
			due = time.After(updateGrace)
		}
		select {
		case <-postpone:
		case m, open := <-w.messages:
			if !open {
				return w.finish("was killed, because regent run was killed"), false
			}
			w.apply(m)
		case <-w.events:
		case <-w.restEnds:
			return w.finish(""), true
		case <-w.stopEnds:
			return w.finishLateStop(), true
		case call := <-w.calls:
			call()
		case <-due:
			due = nil
			if now := samehost.Boottime(); now >= w.next() && w.OnLost != 0 && !w.warned && w.status == nil {
				w.warned = true
				w.signal(w.OnLost)
				w.setDeadline(w.deadline)
			}
			if samehost.Boottime() >= w.deadline {
				return w.finish(lostText), true
			}
		}
		if none := samehost.ReapChildren(unix.WUNTRACED, w.childChanged); none || w.status != nil && !w.restMayEnd() {
			return w.finish(""), true
		}
		if w.status != nil && w.restEnds == nil && w.stopEnds == nil {
			w.restEnds = time.After(restMax)
		}
	}
}

// restMayEnd reports whether the other processes of the group get time to handle their SIGTERM.
func (w *warden) restMayEnd() bool { return w.gotTerm && unix.Kill(-w.pid, 0) == nil }

const lostText = "was killed, because the lease has ended"

func (w *warden) apply(m message) {
	switch {
	case m.Deadline != 0:
		w.setDeadline(m.Deadline)
	case m.Watched != nil:
		w.watch(m.Watched)
	case m.Signal == unix.SIGTERM:
		w.terminate()
	case m.Signal != 0:
		w.signal(m.Signal)
	case m.Resume && w.status == nil && samehost.Boottime() < w.deadline:
		w.terminal.give(w.pid)
		_ = unix.Kill(-w.pid, unix.SIGCONT)
	}
}

// terminate asks the command to end, and starts the time that it has for that.
func (w *warden) terminate() {
	w.endHealth()
	w.signal(unix.SIGTERM)
	if w.StopTimeout > 0 && w.stopEnds == nil {
		w.stopEnds = time.After(w.StopTimeout)
	}
}

// finishLateStop kills a command that has used up StopTimeout. Unlike the end of a lease, that ends the candidate too.
func (w *warden) finishLateStop() Result {
	r := w.finish(fmt.Sprintf("was killed, because it has not ended within %v after SIGTERM", w.StopTimeout.Round(time.Millisecond)))
	if r.Outcome == candidate.Killed {
		r.Outcome, r.Code, r.Late = candidate.Failed, ExitSignal+int(unix.SIGKILL), true
	}
	return r
}

// signal sends a signal that ends, stops or continues processes to the whole group. Other signals, such as the request to reload, are
// only for the first process.
func (w *warden) signal(s syscall.Signal) {
	switch {
	case w.status != nil: // the kernel may have reused the number
	case s == unix.SIGTERM || s == unix.SIGINT || s == unix.SIGQUIT:
		w.gotTerm, w.gotInt = w.gotTerm || s == unix.SIGTERM, w.gotInt || s == unix.SIGINT
		if s != unix.SIGTERM {
			w.askedAt = time.Now()
		}
		_ = unix.Kill(-w.pid, s)
		_ = unix.Kill(-w.pid, unix.SIGCONT) // a stopped process handles no signal
	case s == unix.SIGSTOP || s == unix.SIGCONT:
		_ = unix.Kill(-w.pid, s)
	default:
		_ = unix.Kill(w.pid, s)
	}
}

func (w *warden) childChanged(pid int, status unix.WaitStatus) {
	switch s := status.StopSignal(); {
	case pid == w.check.pid && !status.Stopped():
		w.check.ended(status)
	case pid != w.pid || w.status != nil:
	case !status.Stopped():
		w.status = &status
		w.endHealth()
	case w.terminal == nil || s == unix.SIGSTOP:
	case s != unix.SIGTSTP && w.terminal.give(w.pid): // the command needs the terminal, and the candidate had it
		_ = unix.Kill(-w.pid, unix.SIGCONT)
	default:
		w.terminal.takeBack(w.pid)
		_ = json.NewEncoder(w.socket).Encode(report{Suspended: s})
	}
}

// finish kills what is left of the command. The text says why, unless the command has ended by itself.
func (w *warden) finish(why string) Result {
	samehost.ReapChildren(0, w.childChanged)
	byItself := w.status != nil && !w.warned
	hadTerminal := w.terminal != nil && w.terminal.foreground() == w.pid
	w.killsGroup.Trip()
	_ = w.kill.Arm(0) // now only this process can find the rest
	killDescendants(nil, w.childChanged)
	_ = w.wakesCandidate.Aim(0) // can't fail
	w.terminal.takeBack(w.pid)
	r := Result{Ended: candidate.Ended{Outcome: candidate.Failed, At: samehost.Boottime(), Terminated: w.gotTerm}, Code: w.status.ExitStatus()}
	switch r.Text = fmt.Sprintf("has ended with exit code %d", r.Code); {
	case !byItself && why != "":
		r.Outcome, r.Text = candidate.Killed, why
	case !byItself:
		r.Outcome, r.Text = candidate.Killed, "was stopped, because the lease was about to end"
	case w.status.Signaled():
		r.Code, r.Text = ExitSignal+int(w.status.Signal()), "was ended by "+unix.SignalName(w.status.Signal())
		r.Interrupted = w.status.Signal() == unix.SIGINT
		r.TookCtrlC = r.Interrupted && hadTerminal && !w.gotInt
	case r.Code == 0:
		r.Outcome = candidate.Succeeded
	}
	// A program may use SIGINT or SIGQUIT for a thread dump, and crash a week later.
	r.Requested = time.Since(w.askedAt) < max(restMax, w.StopTimeout) || hadTerminal && r.Code == ExitSignal+int(unix.SIGINT)
	if w.hung != "" { // also if it has ended with 0 after SIGTERM
		return Result{Ended: candidate.Ended{Outcome: candidate.Failed, At: r.At, Text: "was stopped: " + w.hung}, Hung: true}
	}
	return r
}
