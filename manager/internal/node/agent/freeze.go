package agent

import (
	"context"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/machine"
)

// freezeWatcher finds out whether the processes of an app could harm a successor while they are frozen.
type freezeWatcher interface {
	// HasOwnAddress gives the value for machine.Started.
	HasOwnAddress(pids []int) bool
	// Watch calls report() for each machine.CutOff, until ctx ends.
	Watch(ctx context.Context, pids []int, report func())
}

// watchFrozen ends with the thaw, the instance or the loop.
func (l *loop) watchFrozen(ctx context.Context, i *run.Instance, a machine.WatchFrozen) {
	ctx, cancel := context.WithCancel(ctx)
	l.workers.Go(func() {
		i.AwaitThaw(ctx)
		cancel()
	})
	l.workers.Go(func() {
		l.Freezes.Watch(ctx, i.Processes(), func() { l.Post(machine.CutOff(a)) })
	})
}

// describeStart describes an instance whose start is complete.
func (l *loop) describeStart(id machine.InstanceID, i *run.Instance) machine.Started {
	in := machine.Started{Run: id, PID: i.PID()}
	in.Freezable, in.FreezeBar = i.CanFreeze()
	if in.Freezable && l.Freezes != nil {
		in.OwnAddress = l.Freezes.HasOwnAddress(i.Processes())
	}
	return in
}
