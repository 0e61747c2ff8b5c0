package doctor

import (
	"slices"
	"strings"

	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// remarks returns the trouble that a running node has noticed by itself.
func remarks(d *status.Document, n node.Name) (checks []Check) {
	for _, r := range d.FindNode(n).Remarks {
		if r.Kind == status.RemarkUnreleased {
			checks = append(checks, ok("apps of "+string(n), "%s", status.OneLine(r.Text)))
		} else if r.IsTrouble() {
			checks = append(checks, trouble("apps of "+string(n), r.App, r.Text))
		}
	}
	return checks
}

// Mounts looks on this machine for units whose start mounts a disk. It leaves out what the known checks say.
func Mounts(c *config.Config, known []Check) (checks []Check) {
	for _, app := range c.Apps {
		if app.Unit == "" || app.Compose != "" {
			continue
		}
		text := osproc.UnitMountWarning(app.Unit)
		found := trouble("mounts", app.Name, text)
		if text != "" && !slices.ContainsFunc(known, func(k Check) bool { return k.Detail == found.Detail }) {
			checks = append(checks, found)
		}
	}
	return checks
}

func trouble(name string, app policy.App, text string) Check {
	cause, fix, _ := strings.Cut(status.OneLine(text), ". ")
	if app == "" {
		return warning(name, fix, "%s", cause)
	}
	return failed(name, fix, "app %s: %s", app, cause)
}
