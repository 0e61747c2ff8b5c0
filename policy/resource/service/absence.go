package service

import (
	"time"

	"github.com/regent/regent/policy"
)

// Sight is one look at a unit that has lost its main process or its stop marker. The facts are read in this order,
// so the state may be older than the others.
type Sight struct {
	State
	Silent     bool // systemd has not answered, so the state is from an earlier look
	Runs       bool // see RunsIn
	Marked     bool // the stop marker runs, so nobody has stopped the unit through systemd
	Installing bool // a package manager has its lock
}

// Outage returns what somebody is doing to the unit through systemd. It is policy.NoOutage while that is unknown, and after a crash.
func (s Sight) Outage() policy.Outage {
	switch {
	case s.Silent, s.Marked:
		return policy.NoOutage
	case s.Job == RestartJob:
		return policy.Restarting
	case s.Job == StopJob, s.AtRest():
		return policy.Stopped
	}
	return policy.NoOutage
}

// ReturnStep is what a stand-in does while it waits for the return of its unit.
type ReturnStep int

const (
	KeepWaiting                ReturnStep = iota
	SuspectShutdown                       // the unit's stop may wait for the node
	AnnounceWait                          // somebody has stopped the unit, and the wait for a start begins
	Resume                                // the unit runs
	MarkAndResume                         // somebody else has started it, so it needs a new stop marker
	StartIfRequirementsAreBack            // otherwise keep waiting
	StartNow
	FailUnlessMovedOn // read the state again, and keep waiting if HasMovedOn
	FailAsEnded
	FailAsSilent
	FailAsOverdue
)

// Absence is the time in which a started unit is not seen to run.
type Absence struct {
	Since     time.Time
	ByPackage bool // a package manager had its lock at the beginning

	stopped    time.Time // when the unit was first seen stopped through systemd
	invocation string    // the start that was stopped
}

// Next tells a crash from a stop through systemd, and decides how long the unit may stay stopped.
func (a *Absence) Next(now time.Time, s Sight) ReturnStep {
	away := now.Sub(a.Since)
	switch {
	case s.Silent && !s.Runs && s.Marked:
		return FailAsSilent
	case away > ReturnMax && (s.Active == "activating" || !s.Runs && s.Active != "deactivating"): // a stop has its own limit
		return FailAsOverdue
	case s.Silent: // systemd may be in the same upgrade
		return KeepWaiting
	case s.Busy && s.Active == "active" && away > OrderMax:
		return SuspectShutdown
	case s.Busy, s.Active == "deactivating" && s.Runs:
		return KeepWaiting
	case s.Runs && s.Marked:
		return Resume
	case s.Runs:
		return MarkAndResume
	case s.Active == "active": // a stop may have come between the state and the processes
		return FailUnlessMovedOn
	case s.Marked, s.Active == "failed" && !a.stopped.IsZero() && s.Invocation != a.invocation:
		return FailAsEnded
	case a.stopped.IsZero():
		a.stopped, a.invocation = now, s.Invocation
		return AnnounceWait
	case waitIsOver(now.Sub(a.stopped), a.ByPackage, s.Installing):
		return StartNow
	}
	return StartIfRequirementsAreBack
}

// waitIsOver decides when regent starts a stopped unit. A package that has stopped a disabled unit does not start it.
func waitIsOver(stoppedFor time.Duration, byPackage, installing bool) bool {
	return stoppedFor >= UpgradeWait || (byPackage || stoppedFor >= StartWait) && !installing
}

// settleTime is longer than systemd needs to begin a start that waits for nothing.
const settleTime = 300 * time.Millisecond

// Yield is the wait of a stand-in that must end while somebody else restarts its unit, as after one systemctl restart of
// several members. Its own stop would cancel that job. The closed gate ends the job without an error instead.
type Yield struct {
	active string    // the unit's state at the last look
	since  time.Time // when it has reached that state
}

// GoesOn reports whether the stand-in keeps waiting.
func (y *Yield) GoesOn(now time.Time, st State) bool {
	if st.Active != y.active {
		y.active, y.since = st.Active, now
	}
	switch waited := now.Sub(y.since); {
	case !st.Job.Starts():
		return false
	case st.Active == "deactivating": // a stop has its own limit
		return true
	case st.Active == "inactive": // the start may wait for a member that waits for this stand-in
		return waited < settleTime
	default: // the stop waits for another unit, or the start was past the gate
		return waited < OrderMax
	}
}
