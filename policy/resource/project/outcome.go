package project

import "errors"

// The exit codes of a stand-in.
const (
	exitFailed = 1
	ExitGrace  = 250
	exitLoop   = 251
	exitIll    = 252
)

// ErrGrace means that a container was killed while the project stopped.
var ErrGrace = errors.New("a container has not stopped within its stop_grace_period")

// Outcome says how the work of a stand-in has ended.
type Outcome struct {
	Failed    bool // the project has ended before any SIGTERM
	Looped    bool // the cause was a service that has exceeded the limit on crashes
	Ill       bool // the cause was a healthcheck
	Killed    bool // a container has not stopped by itself
	Signalled bool // SIGTERM has come, perhaps only while the containers of a failed project stopped
}

func (o Outcome) ExitCode() int {
	switch {
	case o.Killed && o.Signalled:
		return ExitGrace
	case o.Failed && o.Looped:
		return exitLoop
	case o.Failed && o.Ill:
		return exitIll
	case o.Failed:
		return exitFailed
	}
	return 0
}

// StopError returns why a project was killed in its stop, from the exit code of its stand-in. It is nil after a clean stop.
func StopError(exitCode int) error {
	if exitCode == ExitGrace {
		return ErrGrace
	}
	return nil
}

// IsCrashLoop reports, from the exit code of a stand-in, whether a service has used up the app's restarts.
func IsCrashLoop(exitCode int) bool { return exitCode == exitLoop }

// IsUnhealthy reports, from the exit code of a stand-in, whether a healthcheck has ended the project.
func IsUnhealthy(exitCode int) bool { return exitCode == exitIll }
