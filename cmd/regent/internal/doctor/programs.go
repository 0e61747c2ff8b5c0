package doctor

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/manager"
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
		for _, p := range manager.ExamineApp(c, app.Name) {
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
	what, file := fmt.Sprintf("app %s, %s: %s", p.App, p.Key, p.Name), ShellWord(p.Name)
	orFix := fmt.Sprintf("or correct apps.%s.%s and run: regent apply FILE", p.App, p.Key)
	switch p.Fault {
	case checkup.Missing:
		if filepath.Base(p.Name) == p.Name {
			return failed(name, "install the program on "+host+", "+orFix, "%s is missing: it is not in PATH", what)
		}
		return failed(name, "install the program on "+host+", "+orFix, "%s is missing: no such file", what)
	case checkup.NotExecutable:
		if filepath.Base(p.Name) == p.Name {
			file = "DIR/" + file
		}
		return failed(name, "on "+host+", run: chmod +x "+file, "%s is not executable", what)
	case checkup.NoInterpreter:
		return failed(name, "install the interpreter. To see its name, run on "+host+": head -1 "+file, "%s is a script, and its interpreter is missing", what)
	case checkup.NoDirectory:
		return failed(name, fmt.Sprintf("on %s, create the directory of apps.%s.dir. Run: mkdir -p DIR", host, p.App), "app %s: its working directory is missing", p.App)
	case checkup.Unguarded:
		return warning(name, "set the key watchdog. Or, for ext4, stop the app and run: tune2fs -O mmp "+file,
			"app %s: if all processes of regent are killed together, two machines can mount %s", p.App, p.Name)
	case checkup.Escapes:
		return warning(name, config.Escape(p.Name).Hint(), "app %s: %s", p.App, config.Escape(p.Name).Warning())
	case checkup.BadUnit, checkup.Unusable, checkup.NotPermitted:
		cause, fix, _ := strings.Cut(p.Why, ". ")
		return failed(name, "on "+host+": "+cmp.Or(fix, "repair that, "+orFix), "app %s: %s", p.App, cause)
	case checkup.NoUser:
		return failed(name, fmt.Sprintf("on %s, create the user and group of apps.%s. Run: useradd --system USER", host, p.App), "app %s: its user or group does not exist", p.App)
	}
	return failed(name, "on "+host+", run: regent doctor", "%s can't start (%s)", what, p.Fault)
}
