//go:build !linux

package osproc

import (
	"context"
	"errors"
	"os"
	"syscall"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/manager/internal/app/run"
)

// Main does nothing on this system: there are no exec helpers.
func Main() {}

// Pool keeps no processes on this system: each start makes its own.
type Pool struct{}

func NewPool(int, string, func() cgroup.Dir) *Pool { return nil }

func (*Pool) Grow(int) {}

func (*Pool) Close() {}

func (*Pool) take(context.Context) *child { return nil }

func (*Pool) takeSpare(context.Context) *child { return nil }

func (*Pool) newChild(call execCall) (*child, error) {
	return startChild(func(c *child, stdio []*os.File) error { return c.startDirectly(call, stdio, groupAttr(call.IDs)) })
}

func (*Runner) startInCgroup(*run.Instance, run.Start, execCall) (*child, func()) { return nil, nil }

// execute does nothing: the command is running already.
func (*child) execute(execCall) error { return nil }

// awaitLeader waits for the group's first process and reaps it. After that, the kernel may reuse the
// group's number as soon as the group is empty.
func (c *child) awaitLeader() { c.reap() }

// groupAlive reports whether the process group has any process. Zombies count too, until init has reaped
// them.
func (c *child) groupAlive() bool { return c.signalGroup(0) }

func setDeathSignal(*syscall.SysProcAttr) {}

func checkFilesLimit(int) error { return nil }

func (Command) followLogins(*run.Instance, *child) (end func()) { return func() {} }

func (*Runner) warnOfLogins(run.Start, *child) {}

func (*child) claimMark() {}

func (*child) killOutsiders() bool { return false }

func (c *child) signalStop(sig syscall.Signal, _ execCall) { c.signal(sig) }

func (*child) workStops() bool { return false }

func (programBody) freezer(*child, bool) run.Freezer { return nil }

func (viaStandIn) freezer(*child, bool) run.Freezer { return nil }

func (Command) lid(*run.Instance, *child) (cgroup.Dir, pauseLimit) { return "", nil }

func (*Runner) pauseTarget(*run.Instance, *child) pause.Target {
	return pause.Refusal{Why: errors.New("its node does not run Linux")}
}
