package apps

import (
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy/config"
)

// WithOneshots adds to a configuration which of its units are oneshot, because their stops must fit into the lease. At a reload,
// running is the configuration in use. Its apps keep their kind, because the lease stays.
func WithOneshots(c, running *config.Config) *config.Config {
	return c.WithOneshots(func(app config.App) bool {
		if app.Schedule.IsSet() {
			return false
		}
		if running != nil {
			if old, ok := running.App(app.Name); ok && old.Unit == app.Unit {
				return old.IsOneshot()
			}
		}
		return unit.IsOneshot(app.Unit, systemd.Patience(running != nil))
	})
}
