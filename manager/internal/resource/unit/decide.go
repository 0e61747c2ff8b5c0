package unit

// The rules of a unit, as functions from facts to a step. This file has no I/O and no clock, and uses no other file.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// How long a unit waits for others.
const (
	startWait   = 30 * time.Second // for its start, after somebody has stopped it through systemd
	upgradeWait = 10 * time.Minute // the same, while packages are being installed
	returnMax   = 2 * upgradeWait  // for the stop, the wait and the start together
	orderMax    = 5 * time.Second  // in a shutdown, for the units that systemd stops first
	workersMax  = 10 * time.Second // for the processes that its stop has left
)

// Kind says how the work of a unit ends.
type Kind string

// The kinds of units.
const (
	AnyKind Kind = ""
	Daemon  Kind = "daemon"  // with its processes
	Oneshot Kind = "oneshot" // by its ExecStop: see oneshot_linux.go
	Job     Kind = "job"     // by itself: see job_linux.go
)

// state is what systemd knows about a service.
type state struct {
	id, load, active, kind, result, successCodes, cgroup string
	busy                                                 bool // a job waits or runs
	gated                                                bool // the drop-in is in effect
	outdated                                             bool // its files have changed since systemd has read them
	bySignal                                             bool // a signal has ended the main process, and status is its number
	mainPID, status                                      int
	stopTime                                             time.Duration // TimeoutStopSec
	sockets                                              []string
	commands                                             [][]string // of ExecStart
	preCommands                                          [][]string // of ExecStartPre

	checksConditions        bool   // ExecCondition runs
	invocation              string // each start has another
	activeFrom, activeUntil uint64 // microseconds since the boot
	requires, before        []string

	remains, refusesStop bool
	fragment             string   // the unit's file
	wants, parts         []string // parts are the services that stop with it
	stopCommands         [][]string
}

func (st state) atRest() bool { return !st.busy && (st.active == "inactive" || st.active == "failed") }

func (st state) isOneshot() bool { return st.kind == "oneshot" && st.remains }

// stopsOnlyItsCgroup reports whether an active service that is no app yet has neither a main process nor a command for its stop.
func (st state) stopsOnlyItsCgroup() bool {
	return !st.gated && st.active == "active" && st.kind != "oneshot" && st.mainPID == 0 && len(st.stopCommands) == 0
}

// runsIn reports whether the unit's work is among these processes. systemd does not know the main process of every unit.
func (st state) runsIn(pids []int) bool {
	if st.isOneshot() {
		return st.active == "active" || st.active == "reloading"
	}
	return slices.Contains(pids, st.mainPID) || st.mainPID == 0 && st.active == "active" && len(pids) > 0
}

// ending says why a unit has no work in its slice.
func (st state) ending(name string) error {
	switch {
	case st.active == "active":
		return fmt.Errorf("%s is active, but its main process is not in its cgroup, so regent could not kill it. Remove RemainAfterExit from the unit, and let it start its work itself", name)
	case st.result != "success":
		return fmt.Errorf("%s has failed (%s)", name, st.result)
	}
	return fmt.Errorf("%s %w", name, errStopped)
}

var errStopped = errors.New("has stopped, or systemd has skipped its start")

// hasMovedOn reports whether systemd has stopped or restarted the unit since it was in an old state, or is about to.
func (st state) hasMovedOn(old state) bool {
	return st.busy || st.active != old.active || st.invocation != old.invocation
}

// mayBeStopped reports whether the keeper stops the unit now. Up to the limit, it first lets the gate skip a start.
func (st state) mayBeStopped(waited, limit time.Duration) bool {
	atGate := st.gated && st.busy && (st.checksConditions || st.active == "inactive")
	return !atGate || waited > limit
}

// wasKilled reports whether SIGKILL has ended a stop.
func (st state) wasKilled() bool {
	const sigkill = 9
	return st.result == "timeout" || st.result == "signal" && st.status == sigkill
}

// sight is one look at a unit that has lost its main process or its stop marker. The facts are read in this order,
// so the state may be older than the others.
type sight struct {
	state
	silent     bool // systemd has not answered, so the state is from an earlier look
	runs       bool // see runsIn
	marked     bool // the stop marker runs, so nobody has stopped the unit through systemd
	installing bool // a package manager has its lock
}

// returnStep is what a stand-in does while it waits for the return of its unit.
type returnStep int

const (
	keepWaiting                returnStep = iota
	suspectShutdown                       // the unit's stop may wait for the node: see hurryNode
	announceWait                          // somebody has stopped the unit, and the wait for a start begins
	resume                                // the unit runs
	markAndResume                         // somebody else has started it, so it needs a new stop marker
	startIfRequirementsAreBack            // otherwise keep waiting
	startNow
	failUnlessMovedOn // read the state again, and keep waiting if hasMovedOn
	failAsEnded
	failAsSilent
	failAsOverdue
)

// absence is the time in which a started unit is not seen to run.
type absence struct {
	since     time.Time
	byPackage bool // a package manager had its lock at the beginning

	stopped    time.Time // when the unit was first seen stopped through systemd
	invocation string    // the start that was stopped
}

// next tells a crash from a stop through systemd, and decides how long the unit may stay stopped.
func (a *absence) next(now time.Time, s sight) returnStep {
	away := now.Sub(a.since)
	switch {
	case s.silent && !s.runs && s.marked:
		return failAsSilent
	case away > returnMax && (s.active == "activating" || !s.runs && s.active != "deactivating"): // a stop has its own limit
		return failAsOverdue
	case s.silent: // systemd may be in the same upgrade
		return keepWaiting
	case s.busy && s.active == "active" && away > orderMax:
		return suspectShutdown
	case s.busy, s.active == "deactivating" && s.runs:
		return keepWaiting
	case s.runs && s.marked:
		return resume
	case s.runs:
		return markAndResume
	case s.active == "active": // a stop may have come between the state and the processes
		return failUnlessMovedOn
	case s.marked, s.active == "failed" && !a.stopped.IsZero() && s.invocation != a.invocation:
		return failAsEnded
	case a.stopped.IsZero():
		a.stopped, a.invocation = now, s.invocation
		return announceWait
	case waitIsOver(now.Sub(a.stopped), a.byPackage, s.installing):
		return startNow
	}
	return startIfRequirementsAreBack
}

// waitIsOver decides when regent starts a stopped unit. A package that has stopped a disabled unit does not start it.
func waitIsOver(stoppedFor time.Duration, byPackage, installing bool) bool {
	return stoppedFor >= upgradeWait || (byPackage || stoppedFor >= startWait) && !installing
}

// jobStart is what a stand-in has done to start a job.
type jobStart struct {
	marked  bool // the stop marker runs
	allowed bool // the unit's condition was met. Each time allows one run, which the unit's own timer may start
}

type jobStep int

const (
	startMarker jobStep = iota
	allowRun
	startUnit
)

// next puts the marker first. If the timer had started the unit already, the marker would wait for the end of that run,
// and would miss a stop.
func (j jobStart) next() jobStep {
	switch {
	case !j.marked:
		return startMarker
	case !j.allowed:
		return allowRun
	}
	return startUnit
}

// jobEnd is a look at the unit of a job that has come to rest.
type jobEnd struct {
	state
	ran    bool // a start has used up the unit's condition
	marked bool // see sight
}

// failure returns nil if the run has succeeded.
func (j jobEnd) failure(name string) error {
	switch {
	case !j.marked:
		return fmt.Errorf("%s %w", name, errCutShort)
	case j.active == "failed":
		return j.ending(name)
	case !j.ran:
		return fmt.Errorf("systemd has skipped %s, because of a condition or a dependency. Run: systemctl status %[1]s", name)
	case j.bySignal: // unless the type is oneshot, systemd calls SIGTERM and three other signals a clean end
		return fmt.Errorf("signal %d has ended the main process of %s", j.status, name)
	}
	return nil
}

var errCutShort = errors.New("was stopped through systemd, or restarted")

// ErrKilled means that a unit was killed while systemd stopped it.
var ErrKilled = errors.New("the unit has not stopped within its TimeoutStopSec, or somebody has sent SIGKILL")

var (
	errWorkers    = errors.New("the unit's stop has left processes (KillMode), and they have ignored SIGTERM")
	errNotStopped = errors.New("systemd has refused to stop the unit, or does not answer")
)

// The exit codes of a stand-in after SIGTERM, if the unit has not stopped by itself.
const (
	exitKilled     = 251
	exitNotStopped = 252
	exitWorkers    = 253
)

// exitCutShort is the exit code for a job that somebody has stopped. A shell has the same after SIGTERM.
const exitCutShort = 128 + 15

// exitFinished is the exit code for a daemon whose main process has exited with 0.
const exitFinished = 254

// HasFinished reports, from the exit code of a stand-in, whether its unit has run, and has exited with 0.
func HasFinished(exitCode int) bool { return exitCode == exitFinished }

// outcome says how the work of a stand-in has ended.
type outcome struct {
	kind      Kind
	started   bool  // the start was complete
	signalled bool  // SIGTERM has ended it
	status    int   // the exit status of the unit's main process, before the stop
	bySignal  bool  // see state
	err       error // after SIGTERM, why the stop has failed; otherwise why the unit has
}

// hasFinished reports whether a daemon has run, and its main process has exited with 0.
func (o outcome) hasFinished() bool {
	return !o.signalled && o.kind == Daemon && o.started && o.status == 0 && errors.Is(o.err, errStopped)
}

func (o outcome) exitCode() int {
	switch {
	case o.err == nil && !(o.signalled && o.kind == Job): // anybody may have sent the signal, so such a run is no success
		return 0
	case o.kind == Job && (o.err == nil || errors.Is(o.err, errCutShort)):
		return exitCutShort
	case !o.signalled && o.kind == Job && o.bySignal:
		return 128 + o.status
	case o.hasFinished():
		return exitFinished
	case !o.signalled && o.kind == Daemon && o.status == exitFinished: // a crash must not look like a clean end
		return 1
	case !o.signalled:
		return cmp.Or(o.status, 1)
	case errors.Is(o.err, ErrKilled):
		return exitKilled
	case errors.Is(o.err, errWorkers):
		return exitWorkers
	}
	return exitNotStopped
}

// StopError returns why a unit was killed in its stop, from the exit code of its stand-in. It is nil after a clean stop.
func StopError(exitCode int) error {
	switch exitCode {
	case exitKilled:
		return ErrKilled
	case exitWorkers:
		return errWorkers
	case exitNotStopped:
		return errNotStopped
	}
	return nil
}
