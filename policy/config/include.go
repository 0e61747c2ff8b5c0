package config

import (
	"slices"

	"github.com/regent/regent/policy"
)

// included reads the key included_applications.
func (d *decoder) included(def *definition, v value) {
	items, ok := d.list(v, "a list of apps")
	if !ok {
		return
	}
	def.included = nil
	for _, item := range items {
		if app, ok := d.app(item); ok {
			def.included = append(def.included, located[policy.App]{app, item.at})
		}
	}
}

// setIncluded sets App.Included. An app can be included by only one other app, and never by itself
// (OTP: application(4)). So there are no cycles.
func (d *decoder) setIncluded(c *Config) {
	includedBy := map[policy.App]policy.App{}
	for i := range c.Apps {
		app := &c.Apps[i]
		for _, part := range d.apps[app.Name].included {
			if d.canInclude(c, includedBy, app.Name, part) {
				includedBy[part.value] = app.Name
				app.Included = append(app.Included, part.value)
			}
		}
	}
	for _, app := range c.Apps {
		for _, part := range d.apps[app.Name].included {
			if len(outerApps(includedBy, part.value)) > partsMax {
				d.errorf(part.at, "", "apps include one another more than %d deep", partsMax)
				for i := range c.Apps {
					c.Apps[i].Included = nil // there may be a cycle that was not found
				}
				return
			}
			d.checkPart(c, includedBy, part)
		}
	}
}

func (d *decoder) canInclude(c *Config, includedBy map[policy.App]policy.App, app policy.App, part located[policy.App]) bool {
	_, defined := c.App(part.value)
	owner, taken := includedBy[part.value]
	switch {
	case !defined:
		d.errorf(part.at, "write it under apps, with its start_phases", "%s is not defined", part.value)
	case taken:
		d.errorf(part.at, "an app is a part of one other at most", "%s is included by %s already", part.value, owner)
	case slices.Contains(outerApps(includedBy, app), part.value):
		d.errorf(part.at, "", "%s would include itself", part.value)
	default:
		return true
	}
	return false
}

// outerApps returns app, the app that includes it, and so on outwards. It stops after partsMax+1
// apps.
func outerApps(includedBy map[policy.App]policy.App, app policy.App) []policy.App {
	all := []policy.App{app}
	for outer, ok := includedBy[app]; ok && len(all) <= partsMax; outer, ok = includedBy[outer] {
		all = append(all, outer)
	}
	return all
}

// checkPart: in OTP, an app with phases fails to start if an included app has no key start_phases.
// Here this is an error in the file.
func (d *decoder) checkPart(c *Config, includedBy map[policy.App]policy.App, part located[policy.App]) {
	all := outerApps(includedBy, part.value)
	outermost, _ := c.App(all[len(all)-1])
	if app, ok := c.App(part.value); ok && len(all) > 1 && app.StartPhases == nil && len(outermost.StartPhases) > 0 {
		d.errorf(part.at, "an empty list will do", "%s has no start_phases, but %s, which includes it, has", part.value, outermost.Name)
	}
}

// Phases returns the start phases of an app in the order of their calls. After each phase of the
// app itself come the phases with the same name of its included apps (OTP: application_starter).
// Phases that only an included app has are not called.
func (c *Config) Phases(app policy.App) []policy.Phase {
	a, ok := c.App(app)
	if !ok || a.StartPhases == nil {
		return nil
	}
	phases := []policy.Phase{}
	for _, p := range a.StartPhases {
		phases = append(phases, p)
		phases = c.ofParts(phases, a, p.Name)
	}
	return phases
}

func (c *Config) ofParts(phases []policy.Phase, a *App, name string) []policy.Phase {
	for _, part := range a.Included {
		p, _ := c.App(part)
		if i := slices.IndexFunc(p.StartPhases, func(q policy.Phase) bool { return q.Name == name }); i >= 0 {
			phase := p.StartPhases[i]
			phase.Of = part
			phases = append(phases, phase)
		}
		phases = c.ofParts(phases, p, name)
	}
	return phases
}
