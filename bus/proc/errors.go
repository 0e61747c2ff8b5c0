package proc

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Reason says why a process ended (OTP: the exit reason).
type Reason string

// Reasons with a special meaning. Any other text is allowed too.
const (
	Normal       Reason = "normal"       // the function returned without an error; linked processes don't end
	Shutdown     Reason = "shutdown"     // the node is stopping, or somebody has asked the process to end
	Kill         Reason = "kill"         // can't be trapped; linked processes get Killed
	Killed       Reason = "killed"       // the process was ended with Kill
	NoProc       Reason = "noproc"       // there is no such process
	NoConnection Reason = "noconnection" // the node can't be reached; its processes may be alive
	MailboxFull  Reason = "mailbox_full" // see FullExit
)

const reasonMax = 1024 // bytes

// reasonOf returns the exit reason for the error of a process's function.
func reasonOf(err error) Reason {
	if err == nil {
		return Normal
	}
	if exit, ok := errors.AsType[*ExitError](err); ok {
		return cleanReason(string(exit.Reason))
	}
	return cleanReason(err.Error())
}

// cleanReason turns any text into one line of at most reasonMax bytes.
func cleanReason(text string) Reason {
	s := strings.Map(func(c rune) rune {
		if c < ' ' || c == 0x7f {
			return ' '
		}
		return c
	}, strings.ToValidUTF8(text, "\uFFFD"))
	if len(s) > reasonMax {
		s = strings.ToValidUTF8(s[:reasonMax], "")
	}
	return Reason(cmp.Or(strings.TrimSpace(s), "unknown"))
}

// ExitError says that a process has ended. It has three uses:
//   - A function returns it to end with this reason.
//   - It is the cause of the context of a process that was told to end.
//   - A call returns it if the process ended before it answered.
type ExitError struct{ Reason Reason }

func (e *ExitError) Error() string { return "exit: " + string(e.Reason) }

// Is makes errors.Is work with ErrNoProc and ErrNoConnection.
func (e *ExitError) Is(target error) bool {
	return target == ErrNoProc && e.Reason == NoProc || target == ErrNoConnection && e.Reason == NoConnection
}

// Errors of a System, besides *ExitError. Don't change the texts of ErrNotAllowed and ErrNewer, because
// nodes send these texts to each other.
var (
	// ErrOptions is wrapped by every error of New.
	ErrOptions = errors.New("invalid options for proc.New")

	// ErrNoProc means that there is no such process. Nothing was done.
	ErrNoProc = errors.New("no such process")

	// ErrNoFunction means that the node has no function with this name. Nothing was done.
	ErrNoFunction = errors.New("no such function")

	// ErrNoConnection means that the node can't be reached, or the connection ended before the answer. In the
	// second case the request may have been done.
	ErrNoConnection = errors.New("no connection to the node")

	// ErrNotAllowed means that one of the two nodes has called Allow, and the other node is not in its list.
	ErrNotAllowed = errors.New("disallowed node")

	// ErrNewer means that the other node refuses this node's version of the protocol as too new.
	ErrNewer = errors.New("the nodes speak different versions")

	// ErrTooLarge means that the payload is too large for one message. Nothing was sent.
	ErrTooLarge = errors.New("payload too large")

	// ErrMailboxFull means that the mailbox of the process is full. Nothing was done.
	ErrMailboxFull = errors.New("mailbox full")

	// ErrPayload means that a payload can't be encoded or decoded.
	ErrPayload = errors.New("payload")

	// ErrNameTaken means that the name is registered already.
	ErrNameTaken = errors.New("name already registered")

	// ErrNotRegistered means that no process has the name.
	ErrNotRegistered = errors.New("name not registered")

	// ErrClosed means that the System has shut down.
	ErrClosed = errors.New("the node has ended")
)

// RemoteError is an error that the called function or process has returned.
type RemoteError struct{ Text string }

func (e *RemoteError) Error() string { return e.Text }

// failure says in a frame why a call has failed.
type failure byte

const (
	failExit failure = iota + 1 // the process has ended; text is the reason
	failNoFunction
	failMailbox
	failError // the called function returned an error
)

func (f failure) error(text Reason) error {
	switch f {
	case failExit:
		return &ExitError{text}
	case failNoFunction:
		return fmt.Errorf("%w: %s", ErrNoFunction, text)
	case failMailbox:
		return ErrMailboxFull
	}
	return &RemoteError{string(text)}
}
