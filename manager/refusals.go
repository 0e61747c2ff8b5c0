package manager

import (
	"github.com/regent/regent/manager/internal/app/apps"
	"github.com/regent/regent/policy/config"
)

// RefusedApps returns why "regent config check" refuses apps of c on this machine. A node boots with them all the same.
func RefusedApps(c *Config) []config.Refusal { return apps.Refusals(c) }
