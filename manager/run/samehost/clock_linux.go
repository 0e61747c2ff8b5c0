package samehost

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/internal/leaseclock"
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
	id := readText(bootIDFile)
	if id == "" {
		return ""
	}
	if namespace, err := os.Readlink("/proc/self/ns/time"); err == nil {
		id += "/" + strings.Trim(strings.TrimPrefix(namespace, "time:"), "[]")
	}
	return id + "/raw" // up to 0.2.0, the clock was CLOCK_BOOTTIME
})

// KillTimer makes the kernel send SIGKILL to this process at a deadline. That works even if the
// process is stopped, swapped out or gets no CPU time. Only one goroutine may use a KillTimer. A nil
// KillTimer does nothing.
//
// A time service may slow the kernel's timer down at any moment. So the timer is set early, and postponed while the process
// runs. A process that stands still gets the signal after about three quarters of the time that it had left.
type KillTimer struct {
	id int32

	mu       sync.Mutex
	armed    time.Duration // 0: disarmed
	postpone *time.Timer   // nil before the first deadline
}

// sigevent is struct sigevent of <signal.h>, which x/sys/unix lacks. The kernel expects 64 bytes.
type sigevent struct {
	value  uintptr
	signo  int32
	notify int32 // 0 is SIGEV_SIGNAL: send the signal to the process
	_      [64 - unsafe.Sizeof(uintptr(0)) - 8]byte
}

// NewKillTimer makes a timer that is not armed.
func NewKillTimer() (*KillTimer, error) { return newTimer(unix.SIGKILL) }

// NewWakeTimer makes a timer that sends SIGCONT instead. That signal wakes a stopped process.
func NewWakeTimer() (*KillTimer, error) { return newTimer(unix.SIGCONT) }

func newTimer(signal unix.Signal) (*KillTimer, error) {
	t := &KillTimer{}
	ev := sigevent{signo: int32(signal)}
	_, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ev)), uintptr(unsafe.Pointer(&t.id)))
	if errno != 0 {
		return nil, fmt.Errorf("create timer: %w", errno)
	}
	return t, nil
}

// Arm makes the kernel kill this process by the given Boottime. It replaces the previous deadline. 0
// disarms the timer.
func (t *KillTimer) Arm(at time.Duration) error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if at == 0 && t.armed == 0 {
		return nil
	}
	t.armed = at
	return t.set()
}

func (t *KillTimer) set() error {
	if t.postpone != nil {
		t.postpone.Stop()
	}
	if left := t.armed - Boottime(); left > 0 {
		t.postpone = time.AfterFunc(max(left/4, time.Millisecond), t.setAgain) // usually a renewal comes first
	}
	_, _, errno := unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(t.id), unix.TIMER_ABSTIME, uintptr(unsafe.Pointer(leaseclock.KernelTimer(t.armed))), 0, 0, 0)
	if errno != 0 {
		return fmt.Errorf("set timer: %w", errno)
	}
	return nil
}

func (t *KillTimer) setAgain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.armed != 0 {
		_ = t.set() // after an error, the earlier setting still holds
	}
}

// Close removes the timer.
func (t *KillTimer) Close() {
	if t != nil {
		_ = t.Arm(0)
		_, _, _ = unix.Syscall(unix.SYS_TIMER_DELETE, uintptr(t.id), 0, 0) // fails only if the timer is gone already
	}
}
