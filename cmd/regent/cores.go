package main

import (
	"context"
	"os"
	"runtime"
	"time"

	"github.com/regent/regent/internal/async"
)

const (
	busyPercent = 15              // of one core; an idle voter needs about 2
	idleAfter   = 2 * time.Second // since the node was last busy, or last alert

	// On one core, a system call that blocks can hold up all other work for twice the slack. See samehost.RelaxTimers.
	alertSlack = 2 * time.Millisecond
	idleSlack  = 10 * time.Millisecond
	lateMax    = 3 * idleSlack // a later check shows that the core is held up, for example by a slow disk
)

// saveCPU limits Go's scheduler to one core, and relaxes the timers, while the node has little to do, until ctx ends. With more
// cores, each message wakes a second thread that finds no work. A value from rush ends both savings at once. A value from alert
// only shortens the slack: on an overloaded machine, more cores would add to the load.
//
// The savings affect the whole process. So package manager must not use them for a program that embeds a node.
func saveCPU(ctx context.Context, cpuTime func() time.Duration, relaxTimers func(time.Duration), rush, alert <-chan struct{}) {
	used := cpuTime()
	if used == 0 || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	var slack time.Duration
	set := func(next time.Duration) {
		if next == slack {
			return
		} else if slack = next; slack > 0 {
			runtime.GOMAXPROCS(1)
		} else {
			runtime.SetDefaultGOMAXPROCS()
		}
		relaxTimers(slack)
	}
	defer set(0)
	checkedAt, busyAt, alertAt := time.Now(), time.Now(), time.Time{}
	for rushes, alerts := rush, alert; ; { // each counts once between two checks, because a busy node offers a value with each step
		due := time.Now().Add(async.UntilBeat(250 * time.Millisecond))
		select {
		case <-ctx.Done():
			return
		case <-rushes:
			busyAt, rushes = time.Now(), nil
		case <-alerts:
			alertAt, alerts = time.Now(), nil
		case <-time.After(time.Until(due)):
			before := used
			if used = cpuTime(); used-before > time.Since(checkedAt)*busyPercent/100 {
				busyAt = time.Now()
			} else if time.Since(due) > lateMax {
				alertAt = time.Now()
			}
			checkedAt, rushes, alerts = time.Now(), rush, alert
		}
		switch {
		case time.Since(busyAt) < idleAfter:
			set(0)
		case time.Since(alertAt) < idleAfter:
			set(alertSlack)
		default:
			set(idleSlack)
		}
	}
}
