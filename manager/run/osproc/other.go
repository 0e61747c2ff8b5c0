//go:build !linux

package osproc

import (
	"context"
	"os"
	"syscall"

	"github.com/regent/regent/manager/run/samehost"
)

// Main does nothing on this system: there are no exec helpers.
func Main() {}

// Pool keeps no processes on this system: each start makes its own.
type Pool struct{}

// NewPool returns nil.
func NewPool(int, string, func() samehost.Cgroup) *Pool { return nil }

// Close does nothing.
func (*Pool) Close() {}

func (*Pool) take(context.Context) *child { return nil }

func (*Pool) newChild(call execCall) (*child, error) {
	return startChild(func(c *child, stdio []*os.File) error { return c.startDirectly(call, stdio) })
}

// execute does nothing: the command is running already.
func (*child) execute(execCall) error { return nil }

// awaitLeader reaps the leader. After that, only other members keep the group's number in use.
func (c *child) awaitLeader() { c.reap() }

// groupAlive also counts orphaned zombies, until init has reaped them.
func (c *child) groupAlive() bool { return c.signalGroup(0) }

func setDeathSignal(*syscall.SysProcAttr) {}

func checkFilesLimit(int) error { return nil }
