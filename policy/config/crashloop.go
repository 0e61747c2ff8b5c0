package config

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// crashLoop returns the field for "on_crash_loop". The default is printed as a YAML comment, because an
// explicit value would override the app's type.
func crashLoop(a *App) field {
	f := oneOf(&a.OnCrashLoop, policy.CrashNextNode, policy.CrashStop, policy.CrashEndNode)
	f.print = func() string {
		switch {
		case a.CrashLoopGiven:
			return string(a.OnCrashLoop)
		case a.Type == policy.Permanent || a.Type == policy.Transient:
			return "# " + string(policy.CrashEndNode)
		}
		return "# " + string(a.OnCrashLoop)
	}
	return f.before(func(*decoder, *tree.Value) { a.CrashLoopGiven = true })
}

func (d *decoder) warnAboutEndingNodes(c *Config) {
	for _, a := range c.Apps {
		setting := "on_crash_loop: end_node"
		if a.Type == policy.Permanent && !a.CrashLoopGiven {
			setting = "type: permanent"
		} else if a.OnCrashLoop != policy.CrashEndNode {
			continue
		}
		w := d.warnf(d.entryAt[entryID{"apps", string(a.Name)}],
			"%s has %s, so its crashes end the node and all its apps. The cluster can lose its quorum", a.Name, setting)
		w.Hint = "to move only this app, set on_crash_loop: next_node"
	}
}
