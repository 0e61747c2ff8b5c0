package agent

import (
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy"
)

// liveInstance is the value of Agent.live.
type liveInstance struct {
	*run.Instance
	local bool // it needs no lease
}

// Inactive says why clients must not use the app on this node. It returns "" while a ready instance runs within its
// deadline. It needs neither the loop, which may hang, nor the Status, which may be old.
func (a *Agent) Inactive(app policy.App) string {
	value, _ := a.live.Load(app)
	switch i, runs := value.(liveInstance); {
	case !runs:
		return "the app does not run on this node"
	case !i.local && (a.opts.Clock.Now() >= a.Fence() || a.opts.Clock.Wall() >= a.wallFence.Load()):
		return "this node has no lease"
	case !i.Ready():
		return "the app is starting or stopping"
	}
	return ""
}
