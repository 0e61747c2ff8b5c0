package osproc

import (
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
)

// BrokenPrograms returns the app's programs that could not start now: its command or unit, its checks and its
// cleanup.
//
// Deprecated: use manager.ExamineApp, which also knows the other things that an app needs.
func BrokenPrograms(app config.App) (broken []checkup.Program) {
	if app.Unit != "" {
		if _, err := (Command{Unit: app.Unit, Compose: app.Compose, Env: app.Env}).Examine(true); err != nil {
			broken = append(broken, checkup.Program{App: app.Name, Key: "unit", Name: app.Unit, Fault: checkup.BadUnit, Why: err.Error()})
		}
	}
	for _, p := range []struct {
		key  string
		args []string
	}{
		{"command", app.Command}, {"ready", app.Checks.Ready.Exec}, {"health", app.Checks.Health.Exec}, {"eligible", app.Checks.Eligible.Exec}, {"cleanup", app.Cleanup.Command},
	} {
		if len(p.args) == 0 {
			continue
		}
		fault, _ := Command{Args: p.args, Env: app.Env, Dir: app.Dir, User: User{Name: app.User, Group: app.Group}}.Examine(true)
		switch fault {
		case "":
		case checkup.NoUser, checkup.NoDirectory: // all programs of the app share these
			return []checkup.Program{{App: app.Name, Key: p.key, Fault: fault}}
		default:
			broken = append(broken, checkup.Program{App: app.Name, Key: p.key, Name: checkup.ProgramName(p.args), Fault: fault})
		}
	}
	return broken
}

// Examine is like Check, and also says what kind of fault the error is. In a hurry, it waits only briefly for systemd.
func (c Command) Examine(hurry bool) (checkup.Fault, error) {
	id, err := c.User.lookup()
	if err != nil {
		return checkup.NoUser, err
	}
	return c.body().examine(id, hurry)
}

// Program returns the file that Args runs, or "" if there is none.
func (c Command) Program() string {
	call, _ := c.resolve(run.Start{}, NATS{}, identity{})
	return call.Path
}
