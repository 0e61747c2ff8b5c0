package config

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

func defaultRestart() policy.Restart {
	return policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 200 * time.Millisecond}
}

// MovesIfUnhealthy reports whether failed health checks may move the app before it has used up its restarts.
func (a App) MovesIfUnhealthy() bool {
	return a.Checks.Health.IsSet() && !a.RestartGiven && a.Restart == defaultRestart()
}

// restartLimit returns the field for restart. It prints no defaults where writing them would change their meaning.
func restartLimit(a *App, keys []key) field {
	f := inline(keys).before(func(*decoder, *tree.Value) { a.RestartGiven = true })
	return f.printIfUnset(func() bool { return a.MovesIfUnhealthy() }, "")
}

// trimRestartGiven clears the flag where it makes no difference, so that such apps compare as equal.
func (a *App) trimRestartGiven() {
	a.RestartGiven = a.RestartGiven && a.Checks.Health.IsSet() && a.Restart == defaultRestart()
}
