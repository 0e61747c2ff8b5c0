package osproc

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/service"
)

// ErrNoCommand means that a Command is empty.
var ErrNoCommand = errors.New("no command")

// Errors of Examine wrap these, unless the program itself is the problem.
var (
	errInterpreter = errors.New("the interpreter")
	errDirectory   = errors.New("working directory")
)

// Command runs the command, the unit or the Compose project of an app.
//
// A program without a slash is searched in the PATH of its environment. A relative path with a slash is relative to Dir.
// With a unit or a project, Dir and User apply only to the checks and the login.
type Command struct {
	config.App

	// Kind is the kind of Unit for which the node has prepared. A oneshot unit needs a Cleanup with this Unit.
	Kind service.Kind
	// IsNeeded says that other members of its group need the Unit.
	IsNeeded bool
	// Routine lets Examine use answers of the last minute. It has no effect on a start.
	Routine bool
}

// SideCommand returns another program of an app, such as a check or a cleanup. It has the app's user, directory
// and environment, and nothing else.
func SideCommand(app config.App, args []string) Command {
	return Command{App: config.App{Command: args, Env: app.Env, Dir: app.Dir, User: app.User, Group: app.Group}}
}

func (c Command) user() User { return UserOf(c.App) }

// checkProgram returns an error if the working directory, the program or its interpreter is missing now.
func (c Command) checkProgram(id identity) error {
	call, err := c.resolve(run.Start{}, NATS{}, id)
	if err != nil {
		return err
	}
	if name, _ := interpreterOf(call.Path); name != "" { // a program need not be readable
		if _, err := os.Stat(name); err != nil {
			return fmt.Errorf("%w of %q: %w", errInterpreter, call.Path, err)
		}
	}
	return nil
}

// interpreterOf returns "" unless the file is a script. It fails only if it can't open the file.
func interpreterOf(path string) (string, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // the app may have replaced it with a pipe since
	if err != nil {
		return "", err
	}
	defer closeAll(f)
	head, _ := io.ReadAll(io.LimitReader(f, 256))
	if m := interpreter.FindSubmatch(head); m != nil {
		return string(m[1]), nil
	}
	return "", nil
}

var interpreter = lazy.Compile(`^#! *(/[^ \t\n]+)`)

// execCall is a command with everything that one start needs. An exec helper gets it from the node.
type execCall struct {
	Path string // absolute path of the program
	Args []string
	Env  []string
	Dir  string
	IDs  []int // of the user, the main group and further groups; empty: keep the node's user

	Limits  helperLimits
	Mark    logins.Mark
	StandIn standIn // if set, the helper runs it and no program
}

// resolve finds the program and builds the environment. It looks for common mistakes before a process
// starts, so that their errors are clear.
func (c Command) resolve(s run.Start, login NATS, id identity) (execCall, error) {
	if len(c.Command) == 0 || c.Command[0] == "" {
		return execCall{}, ErrNoCommand
	}
	if c.Dir != "" {
		if _, err := os.Stat(c.Dir + "/"); err != nil { // with the slash, a file is an error too
			return execCall{}, fmt.Errorf("%w: %w", errDirectory, err)
		}
	}
	env := c.environment(append(os.Environ(), id.env...), s, login)
	call := execCall{Args: c.Command, Dir: c.Dir, Env: env.list()}
	if os.Geteuid() == 0 {
		call.IDs = id.ids
	}
	if strings.Contains(strings.Join(slices.Concat(call.Args, call.Env), ""), "\x00") { // system calls can't pass a zero byte
		return execCall{}, fmt.Errorf("command: an argument or a variable has a zero byte: %w", syscall.EINVAL)
	}
	var err error
	call.Path, err = lookPath(c.Command[0], c.Dir, env["PATH"])
	if name := checkup.ProgramName(c.Command); err != nil && name != c.Command[0] { // everybody may read this error, and the rest may be a password
		for errors.Unwrap(err) != nil {
			err = errors.Unwrap(err)
		}
		return execCall{}, fmt.Errorf("command: %q: %w. There is no shell: write each argument as an item of the list", name, err)
	} else if err != nil {
		return execCall{}, fmt.Errorf("command: %w", err)
	}
	return call, nil
}

// lookPath finds a program, relative to dir or in the given PATH. It skips relative entries of PATH,
// because their meaning depends on the working directory.
func lookPath(name, dir, path string) (string, error) {
	if filepath.Base(name) != name && !filepath.IsAbs(name) {
		var err error
		if name, err = filepath.Abs(filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	if runtime.GOOS == "windows" { // Windows has its own rules, and uses the PATH of this process
		return exec.LookPath(name)
	}
	if filepath.IsAbs(name) {
		return name, executable(name)
	}
	notFound := fs.ErrNotExist
	for _, d := range filepath.SplitList(path) {
		if !filepath.IsAbs(d) {
			continue
		}
		file := filepath.Join(d, name)
		err := executable(file)
		if err == nil {
			return file, nil
		}
		if errors.Is(err, fs.ErrPermission) {
			notFound = err
		}
	}
	return "", fmt.Errorf("%q is not in PATH: %w", name, notFound)
}

// executable returns an error if a file can't be executed. It checks only the file's mode.
func executable(file string) error {
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return &os.PathError{Op: "execute", Path: file, Err: syscall.EISDIR}
	case info.Mode()&0o111 == 0 || !info.Mode().IsRegular():
		return &os.PathError{Op: "execute", Path: file, Err: syscall.EACCES}
	}
	return nil
}
