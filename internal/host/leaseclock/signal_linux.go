package leaseclock

import (
	"fmt"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Signal is a timer of the kernel that sends this process a signal by a deadline. A nil Signal does nothing.
//
// A time service may slow the kernel's timer down at any moment. So the timer is set early, and postponed while the process
// runs. A process that stands still gets the signal after about three quarters of the time that it had left.
type Signal struct {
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

// NewKill makes a timer for SIGKILL.
func NewKill() (*Signal, error) { return newSignal(unix.SIGKILL) }

// NewWake makes a timer for SIGCONT, which wakes a stopped process.
func NewWake() (*Signal, error) { return newSignal(unix.SIGCONT) }

func newSignal(signal unix.Signal) (*Signal, error) {
	t := &Signal{}
	ev := sigevent{signo: int32(signal)}
	_, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ev)), uintptr(unsafe.Pointer(&t.id)))
	if errno != 0 {
		return nil, fmt.Errorf("create timer: %w", errno)
	}
	return t, nil
}

// Arm replaces the deadline. 0 disarms the timer.
func (t *Signal) Arm(at time.Duration) error {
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

func (t *Signal) set() error {
	if t.postpone != nil {
		t.postpone.Stop()
	}
	if left := t.armed - Now(); left > 0 {
		t.postpone = time.AfterFunc(max(left/4, time.Millisecond), t.setAgain) // usually a renewal comes first
	}
	spec := KernelTimer(t.armed)
	_, _, errno := unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(t.id), unix.TIMER_ABSTIME, uintptr(unsafe.Pointer(spec)), 0, 0, 0)
	if errno != 0 {
		return fmt.Errorf("set timer: %w", errno)
	}
	return nil
}

func (t *Signal) setAgain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.armed != 0 {
		_ = t.set() // after an error, the earlier setting still holds
	}
}

// Close removes the timer.
func (t *Signal) Close() {
	if t != nil {
		_ = t.Arm(0)
		_, _, _ = unix.Syscall(unix.SYS_TIMER_DELETE, uintptr(t.id), 0, 0) // fails only if the timer is gone already
	}
}
