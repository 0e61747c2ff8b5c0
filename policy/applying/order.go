package applying

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// LosesOrder reports whether the files lack a member of the app's group in the cluster, and that matters. The order of
// cleanups and unmounts comes from the files.
func LosesOrder(c *config.Config, app policy.App, group []policy.App) bool {
	lacks := slices.ContainsFunc(group, func(member policy.App) bool { return !slices.Contains(c.Together(app), member) })
	return lacks && slices.ContainsFunc(group, func(member policy.App) bool {
		a, ok := c.App(member)
		return ok && (len(a.Mounts) > 0 || len(a.Cleanup.Command) > 0)
	})
}
