package systemd

import (
	"context"
	"os/signal"

	"golang.org/x/sys/unix"
)

// BecomeStandIn prepares this process for the work of a stand-in. The result ends at SIGTERM.
func BecomeStandIn() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), unix.SIGTERM)
	private.takesTurns = true
	if priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil { // the other threads still have the node's priority
		_ = unix.Setpriority(unix.PRIO_PGRP, 0, 20-priority)
	}
	return ctx
}

// Tether makes the kernel kill the unit's process groups when this process ends. Each group gets a pipe. When one end closes,
// the kernel sends a signal to the owner of the other end.
func Tether(processes func() []int) {
	stirs := NewStirs()
	for pipes := map[int][2]int{}; ; stirs.Await(context.Background()) {
		for _, pid := range processes() {
			var ends [2]int
			// For a moment, a new process is in the group of systemd.
			if group, _ := unix.Getpgid(pid); group > 1 && pipes[group] == ends && unix.Pipe2(ends[:], unix.O_CLOEXEC) == nil {
				pipes[group] = ends
				for _, end := range ends {
					_, _ = unix.FcntlInt(uintptr(end), unix.F_SETOWN, -group)
					_, _ = unix.FcntlInt(uintptr(end), unix.F_SETSIG, int(unix.SIGKILL))
					_, _ = unix.FcntlInt(uintptr(end), unix.F_SETFL, unix.O_ASYNC)
				}
			}
		}
		for group, ends := range pipes {
			if unix.Kill(-group, 0) == unix.ESRCH {
				_, _ = unix.Close(ends[0]), unix.Close(ends[1])
				delete(pipes, group)
			}
		}
	}
}
