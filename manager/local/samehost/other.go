//go:build !linux

package samehost

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"time"

	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
)

// Boottime returns the time since this process started, by Go's monotonic clock, which may stop
// while the machine sleeps.
func Boottime() time.Duration { return leaseclock.Now() }

// CPUTime returns 0: the time is unknown.
func CPUTime() time.Duration { return 0 }

func ReleaseProgramPages() {}

func Protect() {}

func RelaxTimers(time.Duration) {}

func ProtectSession() {}

func LockMemory() {}

func Protection() *checkup.Protection { return nil }

func Unprotected(start func()) { start() }

func StartProcess(path string, args []string, attr *os.ProcAttr) (*os.Process, error) {
	return os.StartProcess(path, args, attr)
}

func OwnChild(start func() (pid int)) { start() }

func ReapOrphans() {}

// ClockID returns "": each process has its own clock.
func ClockID() string { return "" }

// ClockSlew returns nil: only Linux says how the time service changes the speed of the clock.
func ClockSlew() *float64 { return nil }

func diskSpace(string) (free, total uint64) { return 0, 0 }

// Process has no start time on this system.
type Process struct {
	PID       int
	StartTime uint64
}

// Self returns this process.
func Self() (Process, error) { return Process{PID: os.Getpid()}, nil }

func Host() (policy.Host, error) {
	return policy.Host{}, fmt.Errorf("%w on %s", ErrNoProof, runtime.GOOS)
}

// Prover proves nothing on this system.
type Prover struct {
	Patience time.Duration
	Log      *slog.Logger
}

func (*Prover) Prove(policy.SessionRecord) bool { return false }

func KillEarlierRuns(string, string, *slog.Logger) error { return nil }

// Survivor returns 0: this system does not show which processes are alive.
func (Group) Survivor() int { return 0 }

// Shortage is unknown here.
func Shortage(int) policy.Shortage { return "" }

// CleanUpEarlierRuns does nothing: this system has no cleanups.
func CleanUpEarlierRuns(string, *slog.Logger) {}

func awaitsCleanup(string) bool { return false }

func (*Groups) EnableCleanups() error { return errors.ErrUnsupported }
