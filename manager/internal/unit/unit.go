// Package unit runs a systemd service as an app. The node runs a stand-in process like any command, and the service lives
// only as long as that process. So a unit has the checks, logs and guards of a command. Three things hold the service:
//
//  1. The gate. A drop-in makes systemd skip every start, unless the stand-in holds the exclusive lock of a file.
//  2. The seal. Whoever kills the stand-in also empties the service's slice, without systemd: see samehost.Unit.
//  3. The tether. When the stand-in dies, the kernel kills the service's process groups. That needs no other process.
//
// The kernel kills a hung node at its deadline, and the stand-in with the node. So none of the three needs a clock.
package unit

import (
	"errors"
	"log/slog"
	"time"

	"github.com/regent/regent/policy/status"
)

// How long systemd may take.
const (
	AnswerMax = 2 * time.Second          // for a question that only informs
	WorkMax   = 20 * time.Second         // for one that decides about the unit, or for a daemon-reload
	forever   = time.Duration(1<<63 - 1) // somebody else limits the time
)

// How long a unit waits for others.
const (
	startWait   = 30 * time.Second // for its start, after somebody has stopped it through systemd
	upgradeWait = 10 * time.Minute // the same, while packages are being installed
	orderMax    = 5 * time.Second  // in a shutdown, for the units that systemd stops first
	workersMax  = 10 * time.Second // for the processes that its stop has left

	InterruptionMax = 2 * upgradeWait // health checks pause this long for the stop, the wait and the start
)

// waitIsOver decides when regent starts a stopped unit. A package that has stopped a disabled unit does not start it.
func waitIsOver(stoppedFor time.Duration, byPackage, installing bool) bool {
	return stoppedFor >= upgradeWait || (byPackage || stoppedFor >= startWait) && !installing
}

// Kind says how the work of a unit ends.
type Kind string

// The kinds of units.
const (
	AnyKind Kind = ""
	Daemon  Kind = "daemon"  // with its processes
	Oneshot Kind = "oneshot" // by its ExecStop: see oneshot_linux.go
	Job     Kind = "job"     // by itself: see job_linux.go
)

// Keeper takes one unit from systemd.
type Keeper struct {
	Name        string
	StopTimeout time.Duration
	OwnTime     bool // a planned stop takes as long as the unit asks for, not StopTimeout
	Scheduled   bool // the app is a job
	Log         *slog.Logger
	Remark      func(kind status.RemarkKind, text string) // an empty text withdraws the remark
}

// ErrKilled means that a unit was killed while systemd stopped it.
var ErrKilled = errors.New("the unit has not stopped within its TimeoutStopSec, or somebody has sent SIGKILL")

var errWorkers = errors.New("the unit's stop has left processes (KillMode), and they have ignored SIGTERM")

// The exit codes of a stand-in after SIGTERM, if the unit has not stopped by itself.
const (
	exitKilled     = 251
	exitNotStopped = 252
	exitWorkers    = 253
)

// StopError returns why a unit was killed in its stop, from the exit code of its stand-in. It is nil after a clean stop.
func StopError(exitCode int) error {
	switch exitCode {
	case exitKilled:
		return ErrKilled
	case exitGrace:
		return errGrace
	case exitWorkers:
		return errWorkers
	case exitNotStopped:
		return errors.New("systemd has refused to stop the unit, or does not answer")
	}
	return nil
}

var errNoSystemd = errors.New("this machine does not run systemd. Give the app a command instead of a unit")
