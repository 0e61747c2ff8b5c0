package main

import (
	"context"
	"os"
	"runtime"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/run/samehost"
)

const (
	busyPercent = 15                   // of one core; an idle voter needs about 2
	idleAfter   = 2 * time.Second      // since the node was last busy
	idleSlack   = 2 * time.Millisecond // see samehost.SlowMonitor
)

// useOneCoreWhileIdle limits Go's scheduler to one core while the node has little to do, until ctx ends. With more
// cores, each message wakes a second thread that finds no work. That costs an idle node a sixth of its CPU time.
// A value from rush ends the limit at once.
//
// The limit affects the whole process. So package manager must not set it for a program that embeds a node.
func useOneCoreWhileIdle(ctx context.Context, cpuTime func() time.Duration, rush <-chan struct{}) {
	used := cpuTime()
	if used == 0 || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer runtime.SetDefaultGOMAXPROCS()
	defer samehost.SlowMonitor(0)
	checkedAt, busyAt, limited := time.Now(), time.Now(), false
	for {
		rushed := async.ReceiveWithin(ctx, rush, async.UntilBeat(250*time.Millisecond))
		if ctx.Err() != nil {
			return
		}
		before, now := used, time.Now()
		if used = cpuTime(); rushed || used-before > now.Sub(checkedAt)*busyPercent/100 {
			busyAt = now
		}
		idle := now.Sub(busyAt) >= idleAfter
		if idle && !limited {
			runtime.GOMAXPROCS(1)
			samehost.SlowMonitor(idleSlack)
		} else if !idle && limited {
			runtime.SetDefaultGOMAXPROCS()
			samehost.SlowMonitor(0)
		}
		checkedAt, limited = now, idle
	}
}
