package doctor

import (
	"slices"

	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
)

// Mounts looks on this machine for units whose start mounts a disk. It leaves out what the known checks say.
func Mounts(c *config.Config, known []Check) (checks []Check) {
	for _, app := range c.Apps {
		if app.Unit == "" || app.Compose != "" {
			continue
		}
		t := local.UnitMountWarning(app.Unit)
		found := failed("mounts", t.Advice, "app %s: %s", app.Name, status.OneLine(t.Text))
		if t.Text != "" && !slices.ContainsFunc(known, func(k Check) bool { return k.Detail == found.Detail }) {
			checks = append(checks, found)
		}
	}
	return checks
}
