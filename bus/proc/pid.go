package proc

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// RunID identifies one run of a node, from its start to its end. It is the same value as the field
// Process of a heartbeat. It has 1 to 64 characters of A-Za-z0-9_-.
type RunID = policy.Nonce

const runIDMax = 64 // bytes; the same limit as in heartbeats

func checkRunID(id RunID) error {
	if s := string(id); s == "" || len(s) > runIDMax || node.Token(s) != s {
		return fmt.Errorf("invalid run ID %.80q: expected 1 to %d letters, digits, _ and -", s, runIDMax)
	}
	return nil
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

// errPID is wrapped by every error of ParsePID.
var errPID = errors.New("invalid PID")

// ParsePID reads the output of PID.String.
func ParsePID(s string) (PID, error) {
	if s == "<>" {
		return PID{}, nil
	}
	if fields := strings.Split(strings.Trim(s, "<>"), "/"); len(fields) == 3 {
		n, err := node.Parse(fields[0])
		serial, _ := strconv.ParseUint(fields[2], 10, 64) // the comparison with s finds a bad number
		p := PID{n, RunID(fields[1]), serial}
		if err == nil && checkRunID(p.RunID) == nil && serial > 0 && p.String() == s {
			return p, nil
		}
	}
	return PID{}, fmt.Errorf("%w %.80q: expected <NODE/RUNID/SERIAL>", errPID, s)
}

// MarshalText encodes a PID, for example in JSON.
func (p PID) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText reads the output of MarshalText.
func (p *PID) UnmarshalText(b []byte) (err error) {
	*p, err = ParsePID(string(b))
	return err
}

// Dest is the destination of a message: a PID, a Name or a Global.
type Dest interface {
	fmt.Stringer
	isDest()
}

// Name addresses a process by the name it has registered on its node. An empty Node means this node.
type Name struct {
	Name string
	Node node.Name
}

// Global addresses a process by its cluster-wide name.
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

// ErrName is wrapped by errors about the names of processes, functions and groups.
var ErrName = errors.New("invalid name")

// CheckName checks the name of a process, a function or a group. A name has 1 to 128 characters:
// letters, digits, _, - and dots. It begins with a letter, a digit or _.
func CheckName(s string) error {
	switch withoutDots := strings.ReplaceAll(s, ".", ""); {
	case s == "":
		return fmt.Errorf("%w: empty", ErrName)
	case len(s) > nameMax:
		return fmt.Errorf("%w %.80q: longer than %d bytes", ErrName, s, nameMax)
	case node.Token(withoutDots) != withoutDots || s[0] == '-' || s[0] == '.':
		return fmt.Errorf("%w %.80q: only letters, digits, _, - and . are allowed, and it must not begin with - or a dot", ErrName, s)
	}
	return nil
}

const nameMax = 128 // bytes, the same limit as for an app
