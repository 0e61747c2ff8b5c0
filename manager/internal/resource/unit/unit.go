// Package unit runs a systemd service as an app. Package systemd explains the stand-in, the gate, the seal and the tripwire.
// The gate of a service is a drop-in. It makes systemd skip every start, unless the stand-in holds the exclusive lock of a file.
//
// The rules are in package policy/resource/service. This package reads the facts, and carries out the steps.
package unit

import (
	"log/slog"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/service"
	"github.com/regent/regent/policy/trouble"
)

// Keeper takes the unit of an app from systemd.
type Keeper struct {
	config.App

	Log    *slog.Logger
	Remark func(trouble.Trouble) // an empty text withdraws the remark
}

// StandIn has the settings of the process that stands in for one instance of a unit. The node sends them to that process,
// so only the exported fields arrive.
type StandIn struct {
	config.App

	Kind     service.Kind
	IsNeeded bool // other members of its group need it, so a restart through systemd waits for them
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
	Writable  []string // ReadWritePaths
	File      string   // the unit's main file
	User      string
	WorkDir   string
}

// Needs is what an app needs from the boot of its machine.
type Needs struct {
	Unit   string          // the app's own; may be empty
	Daemon string          // the unit that runs the app's processes; may be empty
	Paths  func() []string // is called only while a mount is pending
}
