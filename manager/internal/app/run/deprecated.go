package run

import (
	"context"

	"github.com/regent/regent/policy"
)

// This file supports apps that were written before version 0.1.0.

// payloadStopper is the earlier form of Stopper and Predecessor in one method.
type payloadStopper interface {
	Stop(ctx context.Context) (payload []byte, err error)
}

// callStart makes the app and calls Start. With Go.Overlap, the app may fail because it expects that its
// predecessor still runs. Such an app knows how to start without a predecessor, but only in a failover.
func (a *goApp) callStart(g Go) error {
	err := a.makeAndStart(g)
	if err != nil && g.Overlap != nil && a.start.StartType == policy.StartTakeover && a.ctx.Err() == nil {
		g.Overlap(err)
		a.endProcesses()
		a.start.StartType = policy.StartFailover
		err = a.makeAndStart(g)
	}
	return err
}

// Text returns the reason and the last lines.
//
// Deprecated: use Reason. Only people who may read the app's log may see LastLines.
func (e Result) Text() string {
	if e.LastLines == "" {
		return e.Reason
	}
	return e.Reason + "; last lines: " + e.LastLines
}

// SetLastLines says how to get the end of the output while the instance is alive.
//
// Deprecated: the app's log has these lines.
func (i *Instance) SetLastLines(get func() string) { i.lines.Store(&get) }

// LastLines returns what the function of SetLastLines does.
//
// Deprecated: the app's log has these lines.
func (i *Instance) LastLines() string {
	if get := i.lines.Load(); get != nil {
		return (*get)()
	}
	return ""
}
