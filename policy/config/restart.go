package config

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

func defaultRestart() policy.Restart {
	return policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 200 * time.Millisecond}
}

// MovesIfUnhealthy reports whether failed health checks may move the app before it has used up its restarts.
func (a App) MovesIfUnhealthy() bool {
	return a.mayBeUnhealthy() && !a.RestartGiven && a.hasDefaultRestartLimit()
}

func (a App) hasDefaultRestartLimit() bool {
	a.Restart.Always = false
	return a.Restart == defaultRestart()
}

// mayBeUnhealthy includes each Compose project, because it may have healthchecks of its own.
func (a App) mayBeUnhealthy() bool { return a.Checks.Health.IsSet() || a.Compose != "" }

// restartIsAuto reports whether writing the app's limit of restarts would change its meaning.
func (a App) restartIsAuto() bool {
	return a.MovesIfUnhealthy() || a.Schedule.IsSet() && !a.RestartGiven
}

// restartLimit returns the field for restart. It prints no defaults where writing them would change their meaning.
func restartLimit(a *App, keys []key) field {
	for i, k := range keys {
		keys[i].field = k.field.before(notePlace(a, "restart."+k.name))
		if k.name != "when" {
			keys[i].field = keys[i].orAuto(func(d *decoder) { d.resetRestart(a, k.name) })
		}
	}
	f := inline(keys)
	readMapping := f.read
	f.read = func(d *decoder, v tree.Value, what string) {
		if v.Text != "" {
			findKey(keys, "when").read(d, v, what)
			return
		}
		readMapping(d, v, what)
		setsLimit := func(p tree.Pair) bool { return p.Key.Text != "when" && !isAuto(p.Value) }
		if pairs := entriesOf(v); len(pairs) == 0 || slices.ContainsFunc(pairs, setsLimit) {
			a.RestartGiven = true
			d.entryAt[entryID{"restart", string(a.Name)}] = v.At
		}
	}
	printMapping := f.print
	f.print = func() string {
		if a.restartIsAuto() {
			return a.printedWhen()
		}
		return printMapping()
	}
	return f
}

// resetRestart undoes one key of the limit. With the last one, the app has no limit of its own any more.
func (d *decoder) resetRestart(a *App, name string) {
	switch usual := newApp(a.Name, d.config.Rules).Restart; name {
	case "max":
		a.Restart.Max = usual.Max
	case "within":
		a.Restart.Within = usual.Within
	case "backoff":
		a.Restart.Backoff = usual.Backoff
	}
	delete(d.entryAt, entryID{"restart." + name, string(a.Name)})
	if !d.hasKey(*a, "restart.max") && !d.hasKey(*a, "restart.within") && !d.hasKey(*a, "restart.backoff") {
		a.RestartGiven = false
		delete(d.entryAt, entryID{"restart", string(a.Name)})
	}
}

// notePlace returns a function for field.before that remembers where an app's key stands.
func notePlace(a *App, key string) func(*decoder, *tree.Value) {
	return func(d *decoder, v *tree.Value) { d.entryAt[entryID{key, string(a.Name)}] = v.At }
}

// trimRestartGiven clears the flag where it makes no difference, so that such apps compare as equal.
// For a job, checkRetries has set it.
func (a *App) trimRestartGiven() {
	a.RestartGiven = a.RestartGiven && (a.Schedule.IsSet() || a.mayBeUnhealthy() && a.hasDefaultRestartLimit())
}

// checkRetries leaves RestartGiven set only if a file says how often the failed run of a job is tried again.
func (d *decoder) checkRetries(a *App) {
	at, given := d.entryAt[entryID{"restart", string(a.Name)}]
	if _, a.RestartGiven = d.entryAt[entryID{"restart.max", string(a.Name)}]; given && !a.RestartGiven {
		d.warnf(at, "restart has no max, so a failed run of %s is not tried again", a.Name).Hint = "add max, such as restart: {max: 3, backoff: 1m}"
	}
	if at, given := d.entryAt[entryID{"restart.within", string(a.Name)}]; given && a.Restart.Within != defaultRestart().Within {
		d.warnf(at, "restart.within has no effect on the runs of %s: max counts the tries of each run", a.Name).Hint = "remove within"
	}
}
