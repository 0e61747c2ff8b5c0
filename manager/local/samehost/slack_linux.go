package samehost

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Most of what an idle node costs is the waking and sleeping of its threads. A thread's timer slack says how late its timers may
// fire. With more slack, several timers and messages share one wake-up, and Go's monitor thread stops polling every 20 µs.

// usualSlack is the timer slack that this process was started with, in nanoseconds.
var usualSlack, _ = unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)

var wantedSlack atomic.Int64

// RelaxTimers lets the timers of all threads fire this much too late. 0 restores the usual slack, and children always get the usual one.
// Nothing happens without CAP_SYS_NICE. While a child starts, any slack counts as 0.
func RelaxTimers(slack time.Duration) {
	if slack > 0 && forking.TryLock() { // Lock would hold up all starts while one hangs
		defer forking.Unlock()
	} else {
		slack = 0
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	wantedSlack.Store(0)
	// A thread may always change its own slack. But without the right, no other thread could undo that.
	eachThread(func(id int) {
		if id != unix.Gettid() && writeValue(fmt.Sprintf("/proc/%d/timerslack_ns", id), max(usualSlack, int(slack))) == nil {
			wantedSlack.Store(int64(slack))
		}
	})
	setThreadSlack(wantedSlack.Load())
}

// setThreadSlack is RelaxTimers for the calling thread.
func setThreadSlack(slack int64) {
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(max(int64(usualSlack), slack)), 0, 0, 0)
}
