package status

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
)

// Nobody tells the cluster whether a singleton should run. So it is trouble if its last run has failed, or if a check names it.

// isFailedSingleton looks at the error, because a node of version 0.2.0 calls a failed command "stopped".
func (a *App) isFailedSingleton() bool { return a.Singleton && a.State != AppRunning && a.Error != "" }

func (d *Document) singletonFailure(a *App) string {
	return OneLine(fmt.Sprintf("%s has failed at %s: %s. See: regent why %[1]s", a.Name, d.TimeText(a.Since), a.Error))
}

// CheckNames is like Check. The named apps and singletons must also run, even if somebody has stopped them.
func (d *Document) CheckNames(names []policy.App) Verdict {
	var down []string
	for _, name := range slices.Compact(sorted(names)) {
		runs := slices.ContainsFunc(d.Apps, func(a App) bool { return a.Name == name && a.State == AppRunning })
		if a := d.FindApp(name); a == nil {
			down = append(down, fmt.Sprintf("%s runs nowhere, and the status does not list that name. See: regent status", name))
		} else if !runs && !d.Lacks(a) { // Check has the others
			down = append(down, fmt.Sprintf("%s runs nowhere. See: regent why %[1]s", name))
		}
	}
	v := d.Check()
	if len(down) > 0 {
		v.Level, v.Reasons = AppDown, append(down, v.Reasons...)
	}
	return v
}
