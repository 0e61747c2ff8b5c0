// Package unit runs a systemd service as an app. Package systemd explains the stand-in, the gate, the seal and the tether.
// The gate of a service is a drop-in. It makes systemd skip every start, unless the stand-in holds the exclusive lock of a file.
//
// The rules are in decide.go, which has no I/O. The other files read the facts, and carry out the steps.
package unit

import (
	"log/slog"
	"time"

	"github.com/regent/regent/policy/status"
)

// Keeper takes one unit from systemd.
type Keeper struct {
	Name        string
	StopTimeout time.Duration
	OwnTime     bool // a planned stop takes as long as the unit asks for, not StopTimeout
	Scheduled   bool // the app is a job
	Log         *slog.Logger
	Remark      func(kind status.RemarkKind, text string) // an empty text withdraws the remark
}

// StandIn has the settings of the process that stands in for one instance of a unit. The node sends them to that process.
type StandIn struct {
	Name        string
	Kind        Kind
	StopTimeout time.Duration
	OwnTime     bool // see Keeper
}

// Outline says which service a unit runs, and where that may keep its state.
type Outline struct {
	Names     []string // with its aliases
	Commands  [][]string
	Before    [][]string // ExecStartPre
	After     [][]string // ExecStartPost
	Env       []string
	EnvFiles  []string // may have wildcards
	StateDirs []string
	User      string
	WorkDir   string
}
