package osproc

import (
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/samehost"
)

// ErrNoMain means that this program has not called Main. A Runner needs Main on Linux: otherwise
// the child would run this program again instead of the command.
var ErrNoMain = errors.New("osproc.Main was not called at the start of this program")

// ErrNoCommand means that a Command is empty.
var ErrNoCommand = errors.New("no command")

// Command says what to run for an app, and how to stop it.
type Command struct {
	// Args is the program and its arguments. A program without a slash is searched in the PATH of
	// the command's environment. A relative path with a slash is relative to Dir.
	Args []string
	// Env is added to the environment of this process.
	Env map[string]string
	// Dir is the working directory. Empty: that of this process.
	Dir string
	// User is the user that the command runs as.
	User User
	// StopSignal is sent to the group to stop it (see Signal). 0 means SIGTERM.
	StopSignal syscall.Signal
	// StopTimeout is the time from the stop signal to SIGKILL. 0 means no time.
	StopTimeout time.Duration
}

// Ledger records every process group, so that another process can kill the group if this one dies.
// It is the list of package samehost, or the warden. Its methods must be safe for concurrent use.
type Ledger interface {
	// Add returns nil when the group is recorded everywhere. After an error the command is not
	// executed.
	Add(group samehost.Group) error
	// Remove records that the group is confirmed gone, or never ran a command.
	Remove(group samehost.Group)
}

// Cgroups makes a cgroup for each child. Everything that the child starts stays in its cgroup. The
// child starts there, since moving a process later takes milliseconds.
type Cgroups interface {
	// Open makes a cgroup and opens its directory. It returns nil if there are no cgroups. The
	// ledger removes the cgroup when the group is gone.
	Open() *os.File
}

var _ Ledger = (*samehost.Groups)(nil)

// Runner starts instances of one command. It implements run.Runner.
type Runner struct {
	Command Command
	// Ledger is required.
	Ledger Ledger
	// Pool has processes ready for starts. nil: each start makes a new process.
	Pool *Pool
	// Files is an existing directory in which each start gets its own directory for files. Empty:
	// the system's directory for temporary files.
	Files string
	// NATS writes the NATS credentials for a start into dir, with mode 0600. nil: commands get no
	// credentials.
	NATS func(s run.Start, dir string) (NATS, error)
	// Output is called for each line that the command prints, one call at a time per stream. It
	// must not block, because the command would then block too. nil drops the output.
	Output func(Line)
}

var _ run.Runner = (*Runner)(nil)

// Start implements run.Runner. If the program or the directory is missing or can't be used, the
// error of the failed start names it and wraps fs.ErrNotExist or fs.ErrPermission.
func (r *Runner) Start(s run.Start) run.Instance {
	i := newInstance(r, s)
	go i.run()
	return i
}
