package doctor

import (
	"path/filepath"
	"slices"

	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const programsWork = "all commands, checks and cleanups can be started"

// programs checks the programs of a running node. Nodes often share one file, so it ignores the apps whose
// list does not have the node.
func programs(d *status.Document, m *checkup.Machine) (checks []Check) {
	name, host := "programs of "+string(m.Node), "machine "+m.Node.Host()
	if m.ProgramsHang {
		return []Check{failed(name, "look for a mount that hangs. On "+host+", run: dmesg", "the disk with the programs does not answer")}
	}
	for _, p := range m.Programs {
		a := d.FindApp(p.App)
		if a == nil || !a.Local() && !slices.Contains(slices.Concat(a.Nodes...), m.Node) {
			continue
		}
		c := brokenProgram(name, host, p)
		if permitted, known := a.Permitted[m.Node]; known && !permitted || a.Local() && !slices.Contains(a.StartedOn, m.Node) {
			c.Result = Warning // the node does not need the program now
		}
		checks = append(checks, c)
	}
	if len(checks) == 0 {
		return []Check{ok(name, programsWork)}
	}
	return checks
}

// Programs looks on this machine for the programs of a configuration. The node's name may be empty. If the
// node runs, pass what it has found: the node knows its own PATH and working directory better.
func Programs(c *config.Config, self node.Name, running *checkup.Machine) (checks []Check) {
	const name = "programs"
	for _, app := range c.Apps {
		if spec, distributed := c.Spec(app.Name); distributed && self != "" && !slices.Contains(spec.Nodes(), self) {
			continue
		}
		for _, p := range unstable.ExamineApp(c, app.Name) {
			sameForNode := p.Fault != checkup.NotPermitted && (filepath.IsAbs(p.Name) || p.Key == "floating_ip")
			if running != nil && (!sameForNode || slices.Contains(running.Programs, p)) {
				continue
			}
			check := brokenProgram(name, "this machine", p)
			if permitted, known := c.Permissions[app.Name]; known && !permitted || app.Local && running != nil {
				check.Result = Warning
			} else if p.Fault == checkup.NotPermitted {
				check.Result = Warning // the node may have more rights than this command
			}
			checks = append(checks, check)
		}
	}
	if len(checks) == 0 && running == nil {
		return []Check{ok(name, programsWork)}
	}
	return checks
}

func brokenProgram(name, host string, p checkup.Program) Check {
	c := checkOf(p.Trouble(host))
	c.Name = name
	return c
}
