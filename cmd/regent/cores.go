package main

import (
	"context"
	"os"
	"runtime"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/run/samehost"
)

const (
	checkEvery  = 250 * time.Millisecond
	busyPercent = 15                    // of one core; an idle voter needs about 2
	idleAfter   = 2 * time.Second       // since the node was last busy
	idleSlack   = 10 * time.Millisecond // a system call that blocks can hold the one core for twice as long
	lateMax     = 4 * idleSlack         // a check that is later shows that the core is held up, for example by a slow disk
)

// useOneCoreWhileIdle limits Go's scheduler to one core, and relaxes the timers, while the node has little to do, until ctx ends.
// With more cores, each message wakes a second thread that finds no work. A value from rush ends both savings at once.
//
// They affect the whole process. So package manager must not use them for a program that embeds a node.
func useOneCoreWhileIdle(ctx context.Context, cpuTime func() time.Duration, rush <-chan struct{}) {
	used := cpuTime()
	if used == 0 || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer runtime.SetDefaultGOMAXPROCS()
	defer samehost.RelaxTimers(0)
	checkedAt, busyAt, limited := time.Now(), time.Now(), false
	for {
		due := time.Now().Add(async.UntilBeat(checkEvery))
		rushed := async.ReceiveWithin(ctx, rush, time.Until(due))
		if ctx.Err() != nil {
			return
		}
		before := used
		used = cpuTime()
		now := time.Now()
		if rushed || now.Sub(due) > lateMax || used-before > now.Sub(checkedAt)*busyPercent/100 {
			busyAt = now
		}
		idle := now.Sub(busyAt) >= idleAfter
		if idle && !limited {
			runtime.GOMAXPROCS(1)
			samehost.RelaxTimers(idleSlack)
		} else if !idle && limited {
			runtime.SetDefaultGOMAXPROCS()
			samehost.RelaxTimers(0)
		}
		if checkedAt, limited = now, idle; rushed {
			bus.Sleep(ctx, checkEvery) // a busy node offers a value with each step
		}
	}
}
