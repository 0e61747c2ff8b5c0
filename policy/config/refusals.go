package config

// This file says which apps "regent config check", "regent init" and "regent apply" refuse in a file that loads.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
)

// Refusal says why an app could run twice. A node still boots with such an app, and reloads it, because an earlier release did.
// The message quotes no argument of a command, so other machines may see it.
type Refusal struct {
	Diagnostic

	App        policy.App
	LacksNodes bool
}

// Refusals returns those that follow from the files alone, in the order of the apps.
func (c *Config) Refusals() []Refusal { return slices.Clone(c.at.refusals) }

// WarningsAndRefusals returns what a node that uses the files has to say about them.
func (c *Config) WarningsAndRefusals() []Diagnostic {
	refusals := c.at.refusals[:min(len(c.at.refusals), maxReports)]
	return slices.Concat(c.Warnings, convert(refusals, func(r Refusal) Diagnostic { return r.Diagnostic }))
}

// RefuseEscape returns the refusal of an app whose unit or script uses this program.
func (c *Config) RefuseEscape(a App, e Escape) Refusal {
	message := fmt.Sprintf("app %s: %s %s", a.Name, cmp.Or(a.Unit, "its script"), e.effect())
	return Refusal{Diagnostic: Diagnostic{Position: c.at.apps[a.Name], Message: message, Hint: e.Hint()}, App: a.Name}
}

// Escape returns the program to which the app's command hands its work. A job may do that: each of its runs begins only once.
func (a App) Escape() Escape {
	if a.Schedule.IsSet() {
		return ""
	}
	return FindEscape(a.Command)
}

func (c *Config) checkEscape(a *App) {
	if e := a.Escape(); e != "" {
		problem := Diagnostic{Position: c.at.apps[a.Name], Message: fmt.Sprintf("app %s: %s", a.Name, e.Warning()), Hint: e.Hint()}
		c.at.refusals = append(c.at.refusals, Refusal{Diagnostic: problem, App: a.Name})
	}
}
