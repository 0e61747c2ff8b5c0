package samehost

import (
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/procinfo"
)

// Boottime returns the time since boot, including suspend. Go's own monotonic clock stops while the machine
// sleeps, but a lease does not. Unlike CLOCK_BOOTTIME, it keeps its speed while a time service corrects the date.
func Boottime() time.Duration { return leaseclock.Now() }

// CPUTime returns the CPU time that this process has used, or 0 if that is unknown.
func CPUTime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &ts)
	return time.Duration(ts.Nano())
}

// ClockID identifies the clock that Boottime reads, or is empty if that is unknown. Times of two
// processes are comparable if both have the same ClockID. A time namespace shifts the clock, so it
// is part of the ID.
var ClockID = sync.OnceValue(func() string {
	id := procinfo.BootID()
	if id == "" {
		return ""
	}
	if namespace := procinfo.Namespace(procinfo.Self, "time"); namespace != "" {
		id += "/" + strings.Trim(strings.TrimPrefix(namespace, "time:"), "[]")
	}
	return id + "/raw" // up to 0.2.0, the clock was CLOCK_BOOTTIME
})

// KillTimer makes the kernel send SIGKILL to this process by a deadline. That works even if the process is stopped,
// swapped out or gets no CPU time, but such a process gets the signal early. A nil KillTimer does nothing.
type KillTimer struct{ signal *leaseclock.Signal }

// NewKillTimer makes a timer that is not armed.
func NewKillTimer() (*KillTimer, error) { return newTimer(leaseclock.NewKill()) }

// NewWakeTimer makes a timer that sends SIGCONT instead. That signal wakes a stopped process.
func NewWakeTimer() (*KillTimer, error) { return newTimer(leaseclock.NewWake()) }

func newTimer(s *leaseclock.Signal, err error) (*KillTimer, error) {
	if err != nil {
		return nil, err
	}
	return &KillTimer{s}, nil
}

// Arm makes the kernel kill this process by the given Boottime. It replaces the previous deadline. 0
// disarms the timer.
func (t *KillTimer) Arm(at time.Duration) error {
	if t == nil {
		return nil
	}
	return t.signal.Arm(at)
}

// Close removes the timer.
func (t *KillTimer) Close() {
	if t != nil {
		t.signal.Close()
	}
}
