// Package service (not for users) has the rules of a systemd service that is an app, as functions from facts to a step.
package service

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// How long a unit waits for others.
const (
	StartWait   = 30 * time.Second // for its start, after somebody has stopped it through systemd
	UpgradeWait = 10 * time.Minute // the same, while packages are being installed
	ReturnMax   = 2 * UpgradeWait  // for the stop, the wait and the start together
	OrderMax    = 5 * time.Second  // in a shutdown, for the units that systemd stops first
	HoldMax     = 2 * time.Minute  // in a restart through systemd, for the members that need it. systemd gives each of their stops 90 s
	WorkersMax  = 10 * time.Second // for the processes that its stop has left
)

// Kind says how the work of a unit ends.
type Kind string

// The kinds of units.
const (
	AnyKind Kind = ""
	Daemon  Kind = "daemon"  // with its processes
	Oneshot Kind = "oneshot" // by its ExecStop
	Job     Kind = "job"     // by itself
)

// JobType says what systemd is doing to a unit, or is about to do. It is empty if the unit has no job.
type JobType string

// The types that matter. When the unit has stopped, a restart turns into a start.
const (
	StartJob   JobType = "start"
	StopJob    JobType = "stop"
	RestartJob JobType = "restart" // also after try-restart
)

// Starts reports whether the job ends with a start.
func (j JobType) Starts() bool { return j == StartJob || j == RestartJob }

// State is what systemd knows about a service.
type State struct {
	ID, Load, Active, Kind, Result, SuccessCodes, Cgroup string
	Busy                                                 bool // a job waits or runs
	Gated                                                bool // the drop-in is in effect
	Outdated                                             bool // its files have changed since systemd has read them
	BySignal                                             bool // a signal has ended the main process, and status is its number
	MainPID, Status                                      int
	StopTime                                             time.Duration // TimeoutStopSec
	Sockets                                              []string
	Commands                                             [][]string // of ExecStart
	PreCommands                                          [][]string // of ExecStartPre

	Job                     JobType // may be empty although Busy is true, because it costs another question
	ChecksConditions        bool    // ExecCondition runs
	Invocation              string  // each start has another
	ActiveFrom, ActiveUntil uint64  // microseconds since the boot
	Requires, Before        []string

	Remains, RefusesStop bool
	Fragment             string   // the unit's file
	Wants, Parts         []string // parts are the services that stop with it
	StopCommands         [][]string
}

func (st State) AtRest() bool { return !st.Busy && (st.Active == "inactive" || st.Active == "failed") }

func (st State) IsOneshot() bool { return st.Kind == "oneshot" && st.Remains }

// StopsOnlyItsCgroup reports whether an active service that is no app yet has neither a main process nor a command for its stop.
func (st State) StopsOnlyItsCgroup() bool {
	return !st.Gated && st.Active == "active" && st.Kind != "oneshot" && st.MainPID == 0 && len(st.StopCommands) == 0
}

// RunsIn reports whether the unit's work is among these processes. systemd does not know the main process of every unit.
func (st State) RunsIn(pids []int) bool {
	if st.IsOneshot() {
		return st.Active == "active" || st.Active == "reloading"
	}
	return slices.Contains(pids, st.MainPID) || st.MainPID == 0 && st.Active == "active" && len(pids) > 0
}

// Ending says why a unit has no work in its slice.
func (st State) Ending(name string) error {
	switch {
	case st.Active == "active":
		return fmt.Errorf("%s is active, but its main process is not in its cgroup, so regent could not kill it. Remove RemainAfterExit from the unit, and let it start its work itself", name)
	case st.Result != "success":
		return fmt.Errorf("%s has failed (%s)", name, st.Result)
	}
	return fmt.Errorf("%s %w", name, errStopped)
}

var errStopped = errors.New("has stopped, or systemd has skipped its start")

// Mismatch returns an error if the node has prepared for another kind of unit.
func (st State) Mismatch(name string, kind Kind) error {
	if kind == AnyKind || st.IsOneshot() == (kind == Oneshot) {
		return nil
	}
	return fmt.Errorf("%s has Type=%s, but had not when the node read its configuration. Restart the node", name, st.Kind)
}

func (st State) FailedStop(name string) error {
	return fmt.Errorf("the stop of %s has failed (%s). If its work is gone, run: systemctl reset-failed %[1]s", name, st.Result)
}

// HasMovedOn reports whether systemd has stopped or restarted the unit since it was in an old state, or is about to.
func (st State) HasMovedOn(old State) bool {
	return st.Busy || st.Active != old.Active || st.Invocation != old.Invocation
}

// MayBeStopped reports whether the keeper stops the unit now. Up to the limit, it first lets the gate skip a start.
func (st State) MayBeStopped(waited, limit time.Duration) bool {
	atGate := st.Gated && st.Busy && (st.ChecksConditions || st.Active == "inactive")
	return !atGate || waited > limit
}

// WaitsAtGate reports whether somebody's start of a stopped daemon waits for another unit. The gate will skip that start,
// so it may stay. A stop would cancel it, and systemctl would fail.
func (st State) WaitsAtGate() bool {
	isPlain := st.Kind != "oneshot" && len(st.Sockets) == 0 // these have more to stop than their processes
	return st.Gated && st.Busy && st.Active == "inactive" && isPlain
}

// WasKilled reports whether SIGKILL has ended a stop.
func (st State) WasKilled() bool {
	const sigkill = 9
	return st.Result == "timeout" || st.Result == "signal" && st.Status == sigkill
}
