package proc

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/regent/regent/policy/node"
)

// RunID identifies one run of a node, from its start to its end. It is the nonce of the node's
// process: 1 to 64 characters of A-Za-z0-9_-.
type RunID string

// ErrRunID is wrapped by every error of ParseRunID.
var ErrRunID = errors.New("invalid life of a node")

const runIDMax = 64 // bytes; the same limit as for an agent in heartbeats

// ParseRunID checks the characters and the length of s.
func ParseRunID(s string) (RunID, error) {
	if s == "" || len(s) > runIDMax || node.Token(s) != s {
		return "", fmt.Errorf("%w %q: expected 1 to %d letters, digits, _ and -", ErrRunID, clip(s), runIDMax)
	}
	return RunID(s), nil
}

// PID identifies a process. It consists of the node, the run of the node and a serial number within
// that run. So a PID is never used again. PIDs can be compared and used as map keys. The zero PID
// means no process.
type PID struct {
	Node   node.Name
	RunID  RunID
	Serial uint64
}

// IsZero reports whether p is the zero PID.
func (p PID) IsZero() bool { return p == PID{} }

// String returns <NODE/RUNID/SERIAL>, or <> for the zero PID.
func (p PID) String() string {
	if p.IsZero() {
		return "<>"
	}
	return "<" + string(p.Node) + "/" + string(p.RunID) + "/" + strconv.FormatUint(p.Serial, 10) + ">"
}

// ErrPID is wrapped by every error of ParsePID.
var ErrPID = errors.New("invalid PID")

// ParsePID reads the output of PID.String.
func ParsePID(s string) (PID, error) {
	if s == "<>" {
		return PID{}, nil
	}
	inner, opened := strings.CutPrefix(s, "<")
	inner, closed := strings.CutSuffix(inner, ">")
	parts := strings.Split(inner, "/")
	if !opened || !closed || len(parts) != 3 {
		return PID{}, fmt.Errorf("%w %q: expected <NODE/LIFE/SERIAL>", ErrPID, clip(s))
	}
	n, err := node.Parse(parts[0])
	if err != nil {
		return PID{}, fmt.Errorf("%w: %w", ErrPID, err)
	}
	runID, err := ParseRunID(parts[1])
	if err != nil {
		return PID{}, fmt.Errorf("%w: %w", ErrPID, err)
	}
	serial, err := strconv.ParseUint(parts[2], 10, 64)
	if err != nil || serial == 0 || strconv.FormatUint(serial, 10) != parts[2] {
		return PID{}, fmt.Errorf("%w %q: the serial is a number above 0", ErrPID, clip(s))
	}
	return PID{n, runID, serial}, nil
}

// MarshalText encodes a PID, for example in JSON.
func (p PID) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText reads the output of MarshalText.
func (p *PID) UnmarshalText(b []byte) (err error) {
	*p, err = ParsePID(string(b))
	return err
}

// clip shortens text from other machines for an error message.
func clip(s string) string {
	if len(s) > 80 {
		return s[:80] + "…"
	}
	return s
}

// Dest is the destination of a message: a PID, a Name or a Global.
type Dest interface {
	fmt.Stringer
	isDest()
}

// Name is a process that has registered a local name on a node. An empty Node means this node.
type Name struct {
	Name string
	Node node.Name
}

// Global is a process that has registered a name in the whole cluster.
type Global string

func (PID) isDest()    {}
func (Name) isDest()   {}
func (Global) isDest() {}

// String returns NAME@NODE, for example inbox@node1@lxw.
func (n Name) String() string {
	if n.Node == "" {
		return n.Name
	}
	return n.Name + "@" + string(n.Node)
}

func (g Global) String() string { return "global " + string(g) }

// ErrName is wrapped by errors about the names of processes, functions and
// groups.
var ErrName = errors.New("invalid name")

// CheckName checks the name of a process, a function or a group. A name has 1 to 128 characters:
// letters, digits, _, - and dots. It begins with a letter, a digit or _.
func CheckName(s string) error {
	switch {
	case s == "":
		return fmt.Errorf("%w: empty", ErrName)
	case len(s) > nameMax:
		return fmt.Errorf("%w %q: longer than %d bytes", ErrName, clip(s), nameMax)
	case node.Token(strings.ReplaceAll(s, ".", "")) != strings.ReplaceAll(s, ".", "") || strings.ContainsRune("-.", rune(s[0])):
		return fmt.Errorf("%w %q: only letters, digits, _, - and . are allowed, and a letter, digit or _ begins it", ErrName, clip(s))
	}
	return nil
}

const nameMax = 128 // bytes, the same limit as for an app
