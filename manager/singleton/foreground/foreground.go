// Package foreground (not for users) runs the command of "regent run". The command gets the standard streams, the terminal
// and the environment of this process. A program that uses the package must call [Main] first.
//
// The parent of the command is a warden: a second process of this program. What kills the command?
//
//   - At the deadline, the warden does. It needs no help from the candidate, which may be frozen.
//   - If the candidate dies, the warden does so at once, and then writes a proof of death.
//   - If the warden is frozen, a kernel timer wakes it at the deadline. If that does not help, a second timer kills it.
//   - If the warden dies, the kernel kills the command's process group. It also wakes the candidate, which kills the rest.
//
// Both processes adopt orphans. So they also find daemons that have left the process group, without a cgroup.
//
// The package works only on Linux.
package foreground

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"syscall"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

// Options describe a command.
type Options struct {
	Path string   // the program
	Args []string // beginning with the name of the program

	IsJob bool // it matters whether the command has failed, or a shutdown has ended it

	Checks      policy.Checks // only Health and StartTimeout count. Exec begins with the path of its program
	StopTimeout time.Duration // from SIGTERM to SIGKILL; 0: no limit

	// Env returns the variables of one start. They are added to those of this process.
	Env func(candidate.Start) []string

	OnLost  syscall.Signal       // if set, the command gets this signal shortly before the deadline
	Warning func() time.Duration // how long before

	// Watched returns what the warden passes to its Connect function.
	Watched func() any
}

// Connect runs in the warden, when the command has started. It must not block. The warden calls the result if the
// candidate has died or is frozen, when the command is gone. If the login changes, ctx ends, and the warden calls Connect again.
type Connect func(ctx context.Context, watched json.RawMessage) (certify func(e candidate.Ended, died bool) error)

// Exit codes, as in a shell.
const (
	ExitCannotExecute = 126
	ExitNotFound      = 127
	ExitSignal        = 128 // plus the number of the signal
)

// ExitCode returns the exit code for a program that can't be started.
func ExitCode(err error) int {
	if errors.Is(err, fs.ErrNotExist) {
		return ExitNotFound
	}
	return ExitCannotExecute
}

// Result says how a command has ended.
type Result struct {
	candidate.Ended
	Code int // its exit code; 0 if it has not started because of a signal or the warden

	Late        bool // it was killed at the end of StopTimeout
	Hung        bool // it was stopped, because it has failed its health check
	Interrupted bool // it died of SIGINT
	TookCtrlC   bool // that signal came from its terminal, so a script around the candidate has not seen it
}

// message goes from the candidate to the warden. One field is set, except that Start comes with Deadline.
type message struct {
	Start    *start         `json:",omitempty"`
	Deadline time.Duration  `json:",omitempty"`
	Signal   syscall.Signal `json:",omitempty"`
	Resume   bool           `json:",omitempty"` // the answer to report.Suspended
	Watched  any            `json:",omitempty"` // replaces start.Watched
}

// start has bytes instead of strings, because JSON would replace bytes that are not UTF-8.
type start struct {
	Path      []byte
	Args, Env [][]byte
	OnLost    syscall.Signal
	Warning   time.Duration
	IsJob     bool
	Watched   any

	Checks      policy.Checks
	StopTimeout time.Duration
}

// report goes from the warden to the candidate.
type report struct {
	Starts    bool           `json:",omitempty"` // sent before the start, because the warden may be killed before it sends StartedAt
	StartedAt time.Duration  `json:",omitempty"`
	Suspended syscall.Signal `json:",omitempty"` // the terminal has stopped the command with this signal
	Result    *Result        `json:",omitempty"` // all processes of the command are gone
}

func convert[To, From string | []byte](list []From) (out []To) {
	for _, item := range list {
		out = append(out, To(item))
	}
	return out
}

// Ends reports whether a signal asks a process to end.
func Ends(signal syscall.Signal) bool {
	return signal == syscall.SIGTERM || signal == syscall.SIGINT || signal == syscall.SIGHUP || signal == syscall.SIGQUIT
}
