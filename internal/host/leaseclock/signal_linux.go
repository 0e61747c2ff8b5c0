package leaseclock

import (
	"fmt"
	"os"
	"runtime"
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
	signal unix.Signal

	mu       sync.Mutex
	ids      []int32       // the kernel's timers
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

// NewKill makes a timer that ends this process.
//
// The kernel discards a SIGKILL for process 1 of a container, so that process gets SIGSTKFLT. Go's runtime takes this
// signal from a timer for a crash, whatever the program has asked for: it stops all goroutines, and exits with 2.
func NewKill() (*Signal, error) {
	if os.Getpid() == 1 {
		return newSignal(unix.SIGSTKFLT)
	}
	return newSignal(unix.SIGKILL)
}

// NewWake makes a timer for SIGCONT, which wakes a stopped process.
func NewWake() (*Signal, error) { return newSignal(unix.SIGCONT) }

func newSignal(signal unix.Signal) (*Signal, error) {
	t := &Signal{signal: signal}
	if err := t.addTimer(); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *Signal) addTimer() error {
	var id int32
	ev := sigevent{signo: int32(t.signal)}
	_, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ev)), uintptr(unsafe.Pointer(&id)))
	if errno != 0 {
		return fmt.Errorf("create timer: %w", errno)
	}
	t.ids = append(t.ids, id)
	return nil
}

// coverThreads keeps one timer for each thread. Only the thread that takes SIGSTKFLT stops at once. After a freeze, the
// others would run the program until Go's runtime has stopped them. With enough signals, each thread wakes up into one.
func (t *Signal) coverThreads() {
	const spare = 8 // for threads that begin before the next call
	threads, _ := runtime.ThreadCreateProfile(nil)
	for len(t.ids) < min(threads+spare, timersMax) {
		if t.addTimer() != nil {
			return // the timers that exist still end the process
		}
	}
}

// timersMax spares the kernel's limit on pending signals. Few threads of a larger number wake up together.
const timersMax = 64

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
	if t.signal == unix.SIGSTKFLT && t.armed != 0 {
		t.coverThreads()
	}
	spec := KernelTimer(t.armed)
	for _, id := range t.ids {
		_, _, errno := unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(id), unix.TIMER_ABSTIME, uintptr(unsafe.Pointer(spec)), 0, 0, 0)
		if errno != 0 {
			return fmt.Errorf("set timer: %w", errno)
		}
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
	if t == nil {
		return
	}
	_ = t.Arm(0)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range t.ids {
		_, _, _ = unix.Syscall(unix.SYS_TIMER_DELETE, uintptr(id), 0, 0) // fails only if the timer is gone already
	}
	t.ids = nil
}
