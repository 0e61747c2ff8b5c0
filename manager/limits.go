package manager

import (
	"fmt"
	"runtime"

	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// refuseLimits returns an error if the app has limits that can never work on this node.
func refuseLimits(app config.App, inGo bool) error {
	switch {
	case app.Limits == policy.Limits{}:
	case inGo:
		return fmt.Errorf("app %s is written in Go and shares the node's process. Remove its limits", app.Name)
	case runtime.GOOS != "linux":
		return fmt.Errorf("app %s has limits, which work only on Linux. Remove them", app.Name)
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
