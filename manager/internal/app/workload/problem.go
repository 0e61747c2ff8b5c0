package workload

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/resource/compose"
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

// ErrNoImage matches the problem of a project whose image this machine lacks.
var ErrNoImage = compose.ErrNoImage

// Problems are in the order of the parts: body, resources, checks.
type Problems []Problem

// Err names all problems. It is nil if there is none.
func (all Problems) Err() error {
	var errs []error
	for _, p := range all.distinct() {
		errs = append(errs, p.Err)
	}
	return lacks.Join(errs...)
}

// OfStart leaves out the problems that fail no start. An app runs even if nothing can point its clients at it.
func (all Problems) OfStart() Problems {
	return slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Key == announceKey })
}

// distinct names the user and the directory only once, because all programs of the app share them.
func (all Problems) distinct() (left Problems) {
	for _, p := range all {
		isShared := p.Fault == checkup.NoUser || p.Fault == checkup.NoDirectory
		if !isShared || !slices.ContainsFunc(left, func(earlier Problem) bool { return earlier.Fault == p.Fault }) {
			left = append(left, p)
		}
	}
	return left
}

// ForDoctor returns the problems in the form that "regent doctor" gets.
func (all Problems) ForDoctor(app policy.App) (found []checkup.Program) {
	for _, p := range all.distinct() {
		entry := checkup.Program{App: app, Key: p.Key, Name: p.Name, Fault: p.Fault}
		switch p.Fault {
		case checkup.Missing, checkup.NotExecutable, checkup.NoInterpreter: // the fault says it all
		case checkup.NoUser, checkup.NoDirectory:
			entry.Name = ""
		default:
			entry.Why = p.Err.Error()
		}
		found = append(found, entry)
	}
	return found
}

// problemIf returns a problem for each lack that err names.
func problemIf(err error, key, name string, fault checkup.Fault) (all Problems) {
	for _, lack := range lacks.Split(err) {
		all = append(all, Problem{Key: key, Name: name, Fault: fault, Err: lack})
	}
	return all
}

// unusableIf is problemIf for things other than programs and units.
func unusableIf(err error, key, name string) Problems {
	all := problemIf(err, key, name, checkup.Unusable)
	for i, p := range all {
		if errors.Is(p.Err, fs.ErrPermission) {
			all[i].Fault = checkup.NotPermitted
		}
	}
	return all
}

// program returns a command with the app's user, directory and environment.
func (d Definition) program(args []string) osproc.Command {
	return osproc.SideCommand(d.App, args)
}

func (d Definition) user() osproc.User { return osproc.UserOf(d.App) }

// programProblems examines the program of a check or a cleanup, if there is one.
func (d Definition) programProblems(key string, args []string) Problems {
	if len(args) == 0 {
		return nil
	}
	all := d.examineProgram(key, d.program(args))
	for i, p := range all {
		all[i].Err = fmt.Errorf("%s: %w", key, p.Err)
	}
	return all
}

// examineProgram goes on without a user or a directory that is missing, to find what else the command lacks.
func (d Definition) examineProgram(key string, c osproc.Command) Problems {
	fault, err := c.Examine(d.Hurry)
	found := problemIf(err, key, checkup.ProgramName(c.Command), fault)
	switch {
	case fault == checkup.NoUser && c.User+c.Group != "":
		c.User, c.Group = "", ""
	case fault == checkup.NoDirectory && !d.mayComeWithDir(c.Command[0]):
		c.Dir = ""
	default:
		return found
	}
	return append(found, d.examineProgram(key, c)...)
}

// mayComeWithDir reports whether a program may appear together with the app's directory. Any path can lead to a mount, through a link.
func (d Definition) mayComeWithDir(program string) bool {
	isRelative := !filepath.IsAbs(program) && filepath.Base(program) != program
	mountsSomething := mayMount(d.App) || d.groupMayMount()
	return isRelative || d.onDisk(d.Dir) || mountsSomething && belowMountPoint(d.Dir+"/")
}
