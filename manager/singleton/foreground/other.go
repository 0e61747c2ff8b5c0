//go:build !linux

package foreground

import (
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/regent/regent/policy/candidate"
)

// SignalNamed returns the only signal that this system has.
func SignalNamed(string) syscall.Signal { return syscall.SIGKILL }

// Signals is empty on this system.
var Signals []os.Signal

// Main does nothing on this system.
func Main(Connect) {}

// InheritsInput is always false on this system.
func InheritsInput() bool { return false }

// EndAsCtrlC does nothing on this system.
func EndAsCtrlC(Result) {}

// Command does not exist on this system.
type Command struct{}

// New always fails.
func New(Options) (*Command, error) {
	return nil, errors.New("this command needs Linux: only there can regent kill the command of a frozen process")
}

func (*Command) SetOptions(Options)                                          {}
func (*Command) Prepare(bool)                                                {}
func (*Command) Start(candidate.Start, time.Duration, func(candidate.Input)) {}
func (*Command) SetDeadline(time.Duration)                                   {}
func (*Command) Signal(syscall.Signal) (running bool)                        { return false }
func (*Command) LoginChanged()                                               {}
func (*Command) Last() Result                                                { return Result{} }
