package config

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

const (
	maxPhases        = 100 // of one app
	maxIncludedDepth = 10
)

// Phases returns the start phases of an app in the order of their calls. After each phase of the
// app come the phases with the same name of its included apps (OTP: application_starter). Phases
// that only an included app has are not called.
func (c *Config) Phases(app policy.App) []policy.Phase {
	a, ok := c.App(app)
	if !ok || a.StartPhases == nil {
		return nil
	}
	phases := []policy.Phase{}
	for _, p := range a.StartPhases {
		phases = c.appendIncludedPhases(append(phases, p), a, p.Name)
	}
	return phases
}

func (c *Config) appendIncludedPhases(phases []policy.Phase, a *App, name string) []policy.Phase {
	for _, app := range a.Included {
		included, _ := c.App(app)
		for _, p := range included.StartPhases {
			if p.Name == name {
				p.Of = app
				phases = append(phases, p)
			}
		}
		phases = c.appendIncludedPhases(phases, included, name)
	}
	return phases
}

func startPhases(dst *[]policy.Phase) field {
	return bind(dst, "list of phases", printPhases, (*decoder).phases)
}

func (d *decoder) phases(v tree.Value, _ string) []policy.Phase {
	items := d.list(v, "a list of start phases")
	if len(items) > maxPhases {
		d.errorf(items[maxPhases].At, "more than %d start phases", maxPhases)
		return nil
	}
	phases := []policy.Phase{} // not nil: an empty list differs from no list
	for _, item := range items {
		name, args := item, ""
		if item.IsPair() {
			name, args = item.Items[0], d.arguments(item.Items[1], "start_phases")
		} else if len(item.Pairs) == 1 {
			name, args = item.Pairs[0].Key, d.arguments(item.Pairs[0].Value, "start_phases")
		}
		phase := policy.Phase{Name: d.text(name, "the name of a start phase"), Args: args}
		if slices.ContainsFunc(phases, func(p policy.Phase) bool { return p.Name == phase.Name }) {
			d.errorf(name.At, "start phase %s is repeated", tree.Clip(phase.Name))
		} else if phase.Name != "" {
			phases = append(phases, phase)
		}
	}
	return phases
}

func printPhases(phases []policy.Phase) string {
	if phases == nil {
		return ""
	}
	return "[" + join(phases, func(p policy.Phase) string {
		if p.Args == "" {
			return quote(p.Name)
		}
		return "{" + quote(p.Name) + ": " + p.Args + "}"
	}) + "]"
}

func includedApps(a *App) field {
	return bind(&a.Included, "list of apps", quoteListIfSet, func(d *decoder, v tree.Value, _ string) []policy.App {
		items := d.list(v, "a list of apps")
		d.includedAt[a.Name] = convert(items, func(item tree.Value) Position { return item.At })
		return convert(items, d.app)
	})
}

// checkIncluded checks that the included apps form trees, as in OTP. It returns the parent of each
// included app.
func (d *decoder) checkIncluded(c *Config) map[policy.App]policy.App {
	parent := map[policy.App]policy.App{}
	// chain returns app and the apps that include it, innermost first.
	chain := func(app policy.App) (apps []policy.App) {
		for ; app != "" && len(apps) <= maxIncludedDepth; app = parent[app] {
			apps = append(apps, app)
		}
		return apps
	}
	includedAt := map[policy.App]Position{}
	for _, a := range c.Apps {
		for i, app := range a.Included {
			at := d.includedAt[a.Name][i]
			switch _, defined := c.App(app); {
			case app == "": // an invalid name; the error is already reported
			case !defined:
				d.errorf(at, "%s is not defined", app).Hint = "write it under apps, with its start_phases"
			case parent[app] != "":
				d.errorf(at, "%s is included by %s already", app, parent[app]).Hint = "only one app may include it"
			case slices.Contains(chain(a.Name), app):
				d.errorf(at, "%s would include itself", app)
			default:
				parent[app], includedAt[app] = a.Name, at
			}
		}
	}
	for _, a := range c.Apps {
		apps := chain(a.Name)
		if len(apps) > maxIncludedDepth {
			d.errorf(includedAt[a.Name], "apps include one another more than %d deep", maxIncludedDepth)
			break
		}
		// In OTP, the start of the outermost app would fail.
		if outermost, _ := c.App(apps[len(apps)-1]); a.StartPhases == nil && len(outermost.StartPhases) > 0 {
			e := d.errorf(includedAt[a.Name], "%s has no start_phases, but is included by %s, which has some", a.Name, outermost.Name)
			e.Hint = "add start_phases; the list may be empty"
		}
	}
	return parent
}
