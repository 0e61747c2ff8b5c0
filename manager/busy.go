package manager

import (
	"context"
	"log/slog"
	"os"
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// Does the program itself hold its node up? Go's scheduler has no priorities, so each step of a renewal waits
// behind all busy goroutines.

// busyMin is the number of waiting goroutines for each processor that counts as busy. Each may run for 10 to 20 ms.
const busyMin = 20

// busyGoroutines returns how many goroutines wait for a processor, or 0 if they are few.
func busyGoroutines() int {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(sample)
	if count := int(sample[0].Value.Uint64()); count >= busyMin*runtime.GOMAXPROCS(0) {
		return count
	}
	return 0
}

// shortage says why this process has just stood still.
func shortage() policy.Shortage {
	s := samehost.Shortage(os.Getpid())
	if s != policy.ShortOfMemory && busyGoroutines() > 0 {
		return policy.BusyGoroutines
	}
	return s
}

// warnOfBusyGoroutines warns early, because a process that the kernel kills can't say why.
func warnOfBusyGoroutines(ctx context.Context, log *slog.Logger) {
	const secondLook, quiet = 100 * time.Millisecond, time.Minute
	for bus.SleepToBeat(ctx, time.Second) {
		if busyGoroutines() == 0 || !bus.Sleep(ctx, secondLook) {
			continue
		}
		if count := busyGoroutines(); count > 0 {
			log.Warn("busy goroutines delay the renewals of the lease. If the node can't stop its apps in time, the program is killed",
				"goroutines", count, "processors", runtime.GOMAXPROCS(0), "hint", "limit the goroutines that compute at once, or raise the lease and the grace")
			bus.Sleep(ctx, quiet)
		}
	}
}
