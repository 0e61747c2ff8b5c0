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
	return id + "/raw" // other nodes compare the whole text
})
