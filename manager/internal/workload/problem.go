package workload

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
)

// Problem is one reason why an app can't start on this machine.
type Problem struct {
	Key   string // in the app's configuration
	Name  string // of the program, unit or address
	Fault checkup.Fault
	Err   error // the cause and the way out; everybody may read it, so it quotes no arguments

	mountable bool // the file may lie on a mount that only the owner has
}

// Problems are in the order of the parts: body, resources, checks.
type Problems []Problem

// Err returns the error of the first problem, or nil.
func (all Problems) Err() error {
	if len(all) == 0 {
		return nil
	}
	return all[0].Err
}

// ForDoctor returns the problems in the form that "regent doctor" gets.
func (all Problems) ForDoctor(app policy.App) (found []checkup.Program) {
	for _, p := range all {
		entry := checkup.Program{App: app, Key: p.Key, Name: p.Name, Fault: p.Fault}
		switch p.Fault {
		case checkup.Missing, checkup.NotExecutable, checkup.NoInterpreter: // the fault says it all
		case checkup.NoUser, checkup.NoDirectory: // all programs of the app share these
			if slices.ContainsFunc(found, func(earlier checkup.Program) bool { return earlier.Fault == p.Fault }) {
				continue
			}
			entry.Name = ""
		default:
			entry.Why = p.Err.Error()
		}
		found = append(found, entry)
	}
	return found
}

// problemIf returns no problem if err is nil.
func problemIf(err error, key, name string, fault checkup.Fault) Problems {
	if err == nil {
		return nil
	}
	return Problems{{Key: key, Name: name, Fault: fault, Err: err}}
}

// unusableIf is problemIf for things other than programs and units.
func unusableIf(err error, key, name string) Problems {
	if errors.Is(err, fs.ErrPermission) {
		return problemIf(err, key, name, checkup.NotPermitted)
	}
	return problemIf(err, key, name, checkup.Unusable)
}

// program returns a command with the app's user, directory and environment.
func (d Definition) program(args []string) osproc.Command {
	return osproc.Command{Args: args, Env: d.Env, Dir: d.Dir, User: d.user()}
}

func (d Definition) user() osproc.User { return osproc.User{Name: d.User, Group: d.Group} }

// programProblems examines the program of a check or a cleanup, if there is one.
func (d Definition) programProblems(key string, args []string) Problems {
	if len(args) == 0 {
		return nil
	}
	fault, err := d.program(args).Examine(d.Hurry)
	if err != nil {
		err = fmt.Errorf("%s: %w", key, err)
	}
	return problemIf(err, key, checkup.ProgramName(args), fault)
}
