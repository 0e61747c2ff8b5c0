package systemd

import (
	"context"
	"os/signal"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/tripwire"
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

// LayTripwires makes the kernel kill the unit's process groups when this process ends. It never returns.
func LayTripwires(processes func() []int) {
	stirs := NewStirs()
	wires := groupWires{}
	for {
		for _, pid := range processes() {
			wires.add(pid)
		}
		wires.dropEnded()
		stirs.Await(context.Background())
	}
}

// groupWires has a tripwire for each process group.
type groupWires map[int]tripwire.Wire

// add leaves each failure to the next call.
func (all groupWires) add(pid int) {
	group, err := unix.Getpgid(pid)
	if err != nil || group <= 1 { // for a moment, a new process is in the group of systemd
		return
	}
	if _, isLaid := all[group]; isLaid {
		return
	}
	wire, err := tripwire.New(unix.SIGKILL)
	if err != nil {
		return
	}
	all[group] = wire
	_ = wire.Aim(-group) // fails only if the group has ended
}

func (all groupWires) dropEnded() {
	for group, wire := range all {
		if unix.Kill(-group, 0) == unix.ESRCH {
			wire.Trip()
			delete(all, group)
		}
	}
}
