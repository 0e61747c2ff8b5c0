package apps

// Which apps do "regent config check", "regent init" and "regent apply" refuse on this machine?

import (
	"strings"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/unit"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/policy/config"
)

// Refusals adds to those of the files what only systemd knows. It skips a unit that this machine lacks.
func Refusals(c *config.Config) []config.Refusal {
	all := c.Refusals()
	for i, e := range async.Map(c.Apps, escapeInUnit) {
		if e != "" {
			all = append(all, c.RefuseUnit(c.Apps[i], e))
		}
	}
	return all
}

func escapeInUnit(a config.App) config.Escape {
	if a.Unit == "" || a.Compose != "" || a.Schedule.IsSet() {
		return ""
	}
	outline, _ := unit.ReadOutline(a.Unit) // without an answer, it has no commands
	e, _ := config.FindEscapeInUnit(outline.Commands, outline.Before)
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
	for i, text := range async.Map(files.Apps, func(a config.App) string { return r.mountOfUnit(files, a) }) {
		if text != "" {
			s.Refuse(files.Apps[i].Name, text)
		}
	}
}

// mountOfUnit names a disk that the app's unit would mount on several machines, or returns "".
func (r *Reloader) mountOfUnit(files *config.Config, a config.App) string {
	if a.Compose != "" || !files.TakesUnit(r.Roster.Self, a.Unit) || len(r.listOf(files, a.Name)) < 2 {
		return ""
	}
	return osproc.UnitMountWarning(a.Unit)
}
