package service

import (
	"cmp"
	"errors"
)

// ErrKilled means that a unit was killed while systemd stopped it.
var ErrKilled = errors.New("the unit has not stopped within its TimeoutStopSec, or somebody has sent SIGKILL")

// ErrWorkers means that processes of a unit have outlasted its stop.
var ErrWorkers = errors.New("the unit's stop has left processes (KillMode), and they have ignored SIGTERM")

var errNotStopped = errors.New("systemd has refused to stop the unit, or does not answer")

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

// Outcome says how the work of a stand-in has ended.
type Outcome struct {
	Kind      Kind
	Started   bool  // the start was complete
	Signalled bool  // SIGTERM has ended it
	Status    int   // the exit status of the unit's main process, before the stop
	BySignal  bool  // see State
	Err       error // after SIGTERM, why the stop has failed; otherwise why the unit has
}

// HasFinished reports whether a daemon has run, and its main process has exited with 0.
func (o Outcome) HasFinished() bool {
	return !o.Signalled && o.Kind == Daemon && o.Started && o.Status == 0 && errors.Is(o.Err, errStopped)
}

func (o Outcome) ExitCode() int {
	switch {
	case o.Err == nil && !(o.Signalled && o.Kind == Job): // anybody may have sent the signal, so such a run is no success
		return 0
	case o.Kind == Job && (o.Err == nil || errors.Is(o.Err, errCutShort)):
		return exitCutShort
	case !o.Signalled && o.Kind == Job && o.BySignal:
		return 128 + o.Status
	case o.HasFinished():
		return exitFinished
	case !o.Signalled && o.Kind == Daemon && o.Status == exitFinished: // a crash must not look like a clean end
		return 1
	case !o.Signalled:
		return cmp.Or(o.Status, 1)
	case errors.Is(o.Err, ErrKilled):
		return exitKilled
	case errors.Is(o.Err, ErrWorkers):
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
		return ErrWorkers
	case exitNotStopped:
		return errNotStopped
	}
	return nil
}
