package warden

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/spool"
	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/fence/proof"
)

const processName = "regent-warden"

// The kernel sends earlyWarning when a thread of the node ends. If the node was killed, that is some milliseconds
// before the kernel has freed its memory and closed its socket. The signal proves nothing.
const earlyWarning = syscall.SIGWINCH

func startProcess(watchdog *feeder) (*os.Process, samehost.Group, *os.File, error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, samehost.Group{}, nil, err
	}
	defer func() { _ = null.Close() }()
	files := []*os.File{null, null, os.Stderr}
	if watchdog != nil {
		files = append(files, watchdog.device)
	}
	env := []string{journal.Variable + "=" + os.Getenv(journal.Variable)}
	return samehost.Reexec(processName, os.ProcAttr{Dir: "/", Env: env, Files: files, Sys: &syscall.SysProcAttr{Pdeathsig: earlyWarning}})
}

// Main must be the first call in main of every program that has a Client. In a warden it never
// returns.
func Main(connect Connect) {
	parent, ok := samehost.StartedAs(processName)
	if !ok {
		mainCalled.Store(true)
		return
	}
	// The node handles these signals, and tells the warden when to end.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGPIPE, syscall.SIGTSTP)
	// A warden mostly waits and keeps very little data. It has no memory limit: at a limit, it would collect garbage
	// without a pause, just when a failover needs the CPU. And the program around it may be of any size.
	runtime.GOMAXPROCS(2)
	debug.SetGCPercent(30)
	cgroup.FindTrees()
	time.AfterFunc(3*time.Second, samehost.Shrink) // by then the warden has usually connected

	if samehost.IsProtected() {
		samehost.Protect()
		samehost.ProtectSession()
		go samehost.LockMemory()
	}

	var logQueue spool.Queue
	w := &warden{log: logQueue.Logger(slog.New(journal.TextHandler(os.Stderr, nil))).With("warden of", parent)}
	err := w.open(parent)
	if err == nil && w.awaitFailure(connect) {
		go w.releaseDisks() // at once, because a process that survives SIGKILL must not delay that
		wait := w.turnOffWhenGone()
		w.limitOwnLife(wait)
		err = w.killAndCertify()
		wait()
	}
	code := 0
	if err != nil {
		w.log.Error("the warden has failed", "err", err)
		code = 1
	}
	logQueue.Flush()
	os.Exit(code)
}

type warden struct {
	log       *slog.Logger
	pidfd     int // refers to the node: see samehost.OpenParent
	alarmFD   int // a timerfd; unlike Go's timers, it keeps running while the machine is suspended
	socket    *os.File
	killTimer *leaseclock.Signal
	feeder    *feeder // nil: no watchdog
	pauses    pauses

	watched   Node
	known     proof.Warden[samehost.Group]
	certifier Certifier                       // nil: the credentials are unusable
	shortage  atomic.Pointer[policy.Shortage] // what the node lacked at the latest alarm
	deadline  time.Duration                   // see update.KillNodeAt
	overdueAt time.Duration                   // from this time on, the kernel's timer may kill a node that stands still
	unsent    string                          // answers that could not be written yet
}

func (w *warden) open(parent int) (err error) {
	w.pidfd = samehost.OpenParent(parent)
	if os.Getppid() != parent { // another process may have the pid by now
		return errors.New("the node has ended before its warden was ready")
	}
	if w.alarmFD, err = unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK); err != nil {
		return fmt.Errorf("create alarm: %w", err)
	}
	_ = unix.SetNonblock(samehost.SocketFD, true) // SetWriteDeadline works only on a non-blocking socket
	w.socket = os.NewFile(samehost.SocketFD, "node")
	w.killTimer, err = leaseclock.NewKill()
	return err
}

// awaitFailure follows the node's updates. It returns true when the socket has closed or the deadline
// has passed, and false when the node has told the warden to end.
func (w *warden) awaitFailure(connect Connect) bool {
	in := json.NewDecoder(w.socket)
	if in.Decode(&w.watched) != nil {
		return true
	}
	w.known.NodeRun = w.watched.NodeRun
	if w.watched.Watchdog != "" {
		unix.CloseOnExec(watchdogFD)
		w.feeder = startFeeder(os.NewFile(watchdogFD, "watchdog"))
	}
	w.log = w.log.With("node", string(w.watched.Node))
	if certifier, err := connect(w.watched, w.log); err != nil {
		w.log.Error("no connection to the cluster: if the node dies, other nodes wait for the end of its lease", "err", err)
	} else {
		w.certifier = certifier
		warnings := make(chan os.Signal, 1)
		signal.Notify(warnings, earlyWarning)
		go func() {
			for range warnings {
				certifier.Prepare()
				time.Sleep(50 * time.Millisecond) // each of the node's threads may cause a signal
			}
		}()
	}
	updates, alarms := make(chan update), make(chan struct{})
	go readUpdates(in, updates)
	go readAlarms(os.NewFile(uintptr(w.alarmFD), "alarm"), alarms)
	var due <-chan time.Time
	var rangAt time.Duration
	for {
		select {
		case u, open := <-updates:
			if !open || u.Bye {
				return !open
			}
			w.apply(u)
		case <-alarms:
			if due == nil {
				rangAt = samehost.Boottime()
				w.overdueAt = min(w.overdueAt, rangAt)
				due = time.After(5 * time.Millisecond) // on a busy host, a later deadline may wait in the socket
				go func() { w.shortage.Store(new(samehost.Shortage(os.Getppid()))) }()
			}
		case <-due:
			if w.known.DeadlinePassed(rangAt) {
				return true
			}
			due = nil
			w.setAlarm()
		}
	}
}

// readUpdates treats an invalid update like a closed socket: a warden must not guess what to kill.
func readUpdates(in *json.Decoder, updates chan<- update) {
	defer close(updates)
	in.DisallowUnknownFields()
	invalid := func(g samehost.Group) bool { return g.PGID <= 1 } // for kill(2), 0 means the caller's group, and -1 all processes
	for {
		var u update
		if in.Decode(&u) != nil || slices.ContainsFunc(u.Added, invalid) || min(u.KillNodeAt, u.KillWardenAt) < 0 {
			return
		}
		updates <- u
	}
}

func readAlarms(timer *os.File, alarms chan<- struct{}) {
	for {
		if _, err := timer.Read(make([]byte, 8)); err != nil {
			return
		}
		alarms <- struct{}{}
	}
}

func (w *warden) apply(u update) {
	for _, g := range u.Added {
		w.known.Add(g)
	}
	for _, g := range u.Gone {
		w.known.Remove(g)
	}
	w.pauses.set(u.Paused)
	w.known.MarkComplete()
	w.known.Arm(u.KillNodeAt)
	w.feeder.feedUntil(u.KillNodeAt)
	if now := samehost.Boottime(); u.KillNodeAt != w.deadline {
		w.deadline, w.overdueAt = u.KillNodeAt, now+slew.Timeout(u.KillNodeAt-now)
		w.setAlarm()
	}
	if err := w.killTimer.Arm(u.KillWardenAt); err != nil {
		w.log.Error("can't set the timer that kills a hung warden", "err", err)
	}
	if u.Credentials != nil && w.certifier != nil {
		if err := w.certifier.Renew(u.Credentials); err != nil {
			w.log.Error("the new credentials are unusable: the warden keeps the old ones", "err", err)
		}
	}
	// Answer with an empty line. The node expects one line per update, so if the write times out, keep
	// the line and send it with the next answer.
	w.unsent += "\n"
	_ = w.socket.SetWriteDeadline(time.Now().Add(100 * time.Millisecond)) // a node that hangs does not read
	n, _ := w.socket.WriteString(w.unsent)
	w.unsent = w.unsent[n:]
}

// setAlarm makes the alarm ring by the deadline. It usually rings early, and must then be set again.
func (w *warden) setAlarm() {
	if err := unix.TimerfdSettime(w.alarmFD, unix.TFD_TIMER_ABSTIME, leaseclock.KernelTimer(w.deadline), nil); err != nil {
		w.log.Error("can't set the timer that kills a hung node", "err", err)
	}
}

// limitOwnLife makes the kernel kill this warden if its last work hangs, for example on a disk.
// The limit begins when the watchdog is off: an earlier end could reset the machine.
func (w *warden) limitOwnLife(awaitWatchdogOff func()) {
	// The warden may wait for four things in a row: the node, the apps, their cleanups and the store.
	limit := max(4*w.known.Patience(), startMax)
	_ = w.killTimer.Arm(0)
	go func() {
		awaitWatchdogOff()
		_ = w.killTimer.Arm(samehost.Boottime() + limit)
	}()
}

// killAndCertify kills the node and its apps. It writes the proof of death only when all of them are
// confirmed gone.
func (w *warden) killAndCertify() error {
	cause, begin, groups := "the node has died", time.Now(), w.known.Groups()
	var shortage policy.Shortage
	if w.deadline != 0 && samehost.Boottime() >= min(w.overdueAt, w.deadline) {
		shortage = *cmp.Or(w.shortage.Load(), new(policy.ShortOfProcessor))
		cause = "the lease of the node has ended: " + shortage.Explain()
	}
	cleanedUp := sync.OnceValue(func() bool {
		return w.watched.CleanupsOf == "" || samehost.CleanUpAfterNode(w.watched.CleanupsOf, w.known.Patience(), w.log)
	})
	go cleanedUp()
	defer samehost.RemoveCgroups(w.watched.Process)
	defer cleanedUp() // wait for the cleanups even if there will be no proof
	verdict := samehost.KillNodeAndApps(w.pidfd, w.watched.Cgroup, &w.known, w.log)
	w.pauses.end()
	switch {
	case verdict == proof.Unknown, w.watched.Process == "": // the node died before its first update
		return errors.New("some processes of the node may be unknown: other nodes wait for the end of the lease")
	case verdict == proof.GiveUp:
		return errors.New("some processes survive SIGKILL: other nodes wait for the end of the lease")
	}
	if !cleanedUp() {
		return errors.New("a cleanup is still pending: other nodes wait for the end of the lease")
	}
	killTime := time.Since(begin)
	time.AfterFunc(policy.FailoverHeadStart, func() { samehost.MakeRoomForRestart(w.watched.Process) })
	w.log.Warn("node and apps are gone", "cause", cause, "groups", groups, "took", killTime)
	if w.certifier == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), w.known.Patience())
	defer cancel()
	if err := w.certifier.Certify(context.WithValue(ctx, shortageKey{}, shortage)); err != nil {
		return fmt.Errorf("write the proof of death: %w", err)
	}
	w.log.Info("the warden has certified that the node and its apps are gone", "took", time.Since(begin)-killTime)
	w.watched.Cgroup.Remove()
	return nil
}

// releaseDisks reports whether the node has no disk mounted any more. Only the certifier of a node knows about disks.
func (w *warden) releaseDisks() bool {
	c, hasDisks := w.certifier.(interface{ ReleaseDisks(context.Context) error })
	return !hasDisks || c.ReleaseDisks(context.Background()) == nil
}
