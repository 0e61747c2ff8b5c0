package samehost

import (
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Boottime returns the time since boot, including suspend (CLOCK_BOOTTIME). Go's own monotonic
// clock stops while the machine sleeps, but a lease does not.
func Boottime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("read CLOCK_BOOTTIME: " + err.Error()) // every Linux since 2.6.39 has it
	}
	return time.Duration(ts.Nano())
}

// ClockID identifies the clock that Boottime reads, or is empty if that is unknown. Times of two
// processes are comparable if both have the same ClockID. A time namespace shifts the clock, so it
// is part of the ID.
var ClockID = sync.OnceValue(func() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	id := strings.TrimSpace(string(boot))
	if err != nil || id == "" {
		return ""
	}
	space, err := os.Readlink("/proc/self/ns/time")
	if err != nil {
		return id // a kernel without time namespaces
	}
	return id + "/" + strings.Trim(strings.TrimPrefix(space, "time:"), "[]")
})
