package manager

import (
	"fmt"
	"runtime"

	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
)

// prepareLimits refuses limits that can never work on this node, and prepares the cgroups for the others.
func (a *apps) prepareLimits() error {
	for _, app := range a.opts.Config.Apps {
		switch {
		case app.Limits == policy.Limits{}:
		case a.opts.Apps[string(app.Name)] != nil:
			return fmt.Errorf("%w: app %s is written in Go and shares the node's process. Remove its limits", ErrConfig, app.Name)
		case runtime.GOOS != "linux":
			return fmt.Errorf("%w: app %s has limits, which work only on Linux. Remove them", ErrConfig, app.Name)
		default:
			samehost.MakeRoomForLimits(app.Limits)
		}
	}
	return nil
}

// checkLimits returns an error if this node can't enforce an app's limits now.
func (a *apps) checkLimits(app policy.App) error {
	if r, ok := a.runners[app].(*osproc.Runner); ok {
		return r.Limits.Check()
	}
	return nil
}
