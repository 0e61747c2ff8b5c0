package requests

import (
	"slices"

	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/status"
)

// This file removes from the status what the role viewer must not see.

// WithoutArguments returns the document for a viewer. It leaves d as it is.
func WithoutArguments(d status.Document) status.Document {
	hide := func(apps []status.App) []status.App {
		apps = slices.Clone(apps)
		for i := range apps {
			if !apps[i].Singleton {
				continue
			}
			apps[i].Candidates = slices.Clone(apps[i].Candidates)
			for j := range apps[i].Candidates {
				c := &apps[i].Candidates[j]
				c.Command = checkup.ProgramName([]string{c.Command})
			}
		}
		return apps
	}
	d.Apps, d.Singletons = hide(d.Apps), hide(d.Singletons)
	return d
}
