package samehost

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// After each message, Go's monitor thread polls every 20 µs until the process sleeps again. That is a third of what an idle
// node costs. A thread's timer slack says how late its timers may fire, so it makes that thread poll less often.

// usualSlack is the timer slack that this process was started with, in nanoseconds.
var usualSlack, _ = unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)

// SlowMonitor sets the timer slack of Go's monitor thread, which is the second thread of a process. All other threads get the
// usual slack, and 0 gives it to the monitor too. Without CAP_SYS_NICE, nothing happens.
func SlowMonitor(slack time.Duration) {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return
	}
	defer func() { _ = dir.Close() }()
	threads, _ := dir.Readdirnames(-1) // the oldest first
	for i, id := range threads {
		value := usualSlack
		if i == 1 {
			value = max(value, int(slack))
		}
		_ = writeValue("/proc/"+id+"/timerslack_ns", value)
	}
}
