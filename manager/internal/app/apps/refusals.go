package apps

// Which apps do "regent config check", "regent init" and "regent apply" refuse on this machine?

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

// Refusals adds to those of the files what only systemd and the scripts say. It skips a unit that this machine lacks.
func Refusals(c *config.Config) []config.Refusal {
	all := c.Refusals()
	for i, e := range async.Map(c.Apps, func(a config.App) config.Escape { return escapeOnMachine(c, a) }) {
		if e != "" {
			all = append(all, c.RefuseEscape(c.Apps[i], e))
		}
	}
	return all
}

// escapeOnMachine leaves out what the files alone show.
func escapeOnMachine(c *config.Config, a config.App) config.Escape {
	if a.Compose != "" || a.Schedule.IsSet() || a.Escape() != "" {
		return ""
	}
	outline := unit.Outline{Commands: [][]string{a.Command}, WorkDir: a.Dir}
	if a.Unit != "" {
		outline, _ = unit.ReadOutline(a.Unit) // without an answer, it has no commands
	}
	e, _ := config.FindEscapeInUnit(outline.Commands, slices.Concat(outline.Before, outline.After))
	scripts, _ := async.Within(context.Background(), readFileMax, func() []string { // if the disk hangs, the app can't start here
		return workload.Definition{App: a, Config: c}.Scripts(outline.WorkDir, outline.Commands...)
	})
	for _, script := range scripts {
		e = cmp.Or(e, config.FindEscapeInScript(script))
	}
	return e
}

// refusals leaves out the units of the apps that never run on this node.
func (r *Reloader) refusals(files *config.Config) (all []config.Refusal) {
	for _, refusal := range Refusals(files) {
		if a, _ := files.App(refusal.App); refusal.LacksNodes || a.Unit == "" || files.TakesUnit(r.Roster.Self, a.Unit) {
			all = append(all, refusal)
		}
	}
	return all
}

// surveyRefusals is for "regent apply" without a file. A reload alone goes on.
func (r *Reloader) surveyRefusals(s *config.Survey, files *config.Config) {
	for _, refusal := range r.refusals(files) {
		cause, _, _ := strings.Cut(strings.TrimPrefix(refusal.Message, "app "+string(refusal.App)+": "), ". ")
		s.Refuse(refusal.App, cause+". "+refusal.Hint)
	}
	for i, text := range async.Map(files.Apps, func(a config.App) string { return r.refusalOfUnit(files, a) }) {
		if text != "" {
			s.Refuse(files.Apps[i].Name, text)
		}
	}
}

// refusalOfUnit names a disk that the app's unit would mount on several machines, or work that its stop would leave. It may return "".
func (r *Reloader) refusalOfUnit(files *config.Config, a config.App) string {
	if a.Compose != "" || !files.TakesUnit(r.Roster.Self, a.Unit) || len(r.listOf(files, a.Name)) < 2 {
		return ""
	}
	if unit.HasLostItsWork(a.Unit) {
		return a.Unit + " is active, but has no process and no ExecStop, so nothing would end its work, as after su. End that work, and run: systemctl stop " + a.Unit
	}
	return local.UnitMountWarning(a.Unit).Sentence()
}

// lookForEscape fails the check if the app runs although its work can outlive it. A boot and a reload refuse none. It may hang.
func (r *Reloader) lookForEscape(c *config.Config, a config.App) {
	text := ""
	if list := r.listOf(c, a.Name); len(list) > 1 && slices.Contains(list, r.Roster.Self) {
		text = escapeOf(c, a)
	}
	r.remarkEscape(c, a.Name, text)
}

func (r *Reloader) remarkEscape(c *config.Config, app policy.App, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c != r.Agent.Config() || r.escapes[app] == text {
		return
	}
	if r.escapes == nil {
		r.escapes = map[policy.App]string{}
	}
	r.escapes[app] = text
	r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.Escapes, Text: text})
}

// forgetEscapes withdraws the remarks about apps that a reload removes. The caller holds r.mu.
func (r *Reloader) forgetEscapes(next *config.Config) {
	for app := range r.escapes {
		if _, stays := next.App(app); !stays {
			delete(r.escapes, app)
			r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.Escapes})
		}
	}
}

func escapeOf(c *config.Config, a config.App) string {
	if e := cmp.Or(a.Escape(), escapeOnMachine(c, a)); e != "" {
		return e.Warning() + ". Instead, " + e.Hint()
	}
	if os.Geteuid() != 0 && config.OpensLogin(a.Command) && logins.Mark(0).MissesLogins() {
		return "its command opens a login, whose work only a node with root can stop, so two instances can run. Use sudo without -i, or run the node as root"
	}
	return ""
}
