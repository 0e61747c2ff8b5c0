// Package compose runs a Docker Compose project as an app. Package systemd explains the stand-in, the gate, the seal and the tripwire.
// The containers are scopes in the app's slice, so the seal and the tripwire reach them without Docker. Two things differ from a service:
//
//   - The gate is on the slice. systemd starts the slice only while the stand-in lives, and no container starts without it.
//   - A slice that is already active would let a late container in. So a sentry waits in the slice for the end of the stand-in,
//     and then seals it. That needs neither systemd nor a process of the node. The seal stays until the slice has stopped.
//
// Docker restarts nothing. The stand-in restarts a failed service, and that start passes the same gate as the first.
//
// The rules are in package policy/resource/project. This package reads the facts, and carries out the steps.
package compose

import (
	"log/slog"
	"strings"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

const suffix = ".compose"

// DaemonUnit is the service that runs Docker's daemon.
const DaemonUnit = "docker.service"

// IsName reports whether a name has the form APP.compose. The slice and the files of a project are named after it.
func IsName(name string) bool { return strings.HasSuffix(name, suffix) }

// App is an app with the key compose.
type App struct {
	name string // APP.compose
	spec Project
}

// NewApp describes a project. env is the whole environment of compose, and volumeDir may be empty.
func NewApp(name, file, volumeDir string, env []string) App {
	return App{name, Project{File: file, Slice: samehost.Unit(name).Slice(), Env: env, VolumeDir: volumeDir, ledger: ledgerOf(name)}}
}

// Keeper says how the node stops the containers that run without regent.
type Keeper struct {
	App    config.App
	Log    *slog.Logger
	Remark func(trouble.Trouble) // an empty text withdraws the remark
}

// StandIn has the settings of the process that stands in for one instance of a project. The node sends them to that process,
// so only the exported fields arrive.
type StandIn struct{ config.App }

// Stopping says for people what a stop in the project's own time waits for.
const Stopping = "the containers are stopping, each for up to its stop_grace_period"
