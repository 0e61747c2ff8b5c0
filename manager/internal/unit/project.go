package unit

// A Compose project is held like a service, under the name APP.compose. Its containers are scopes in its slice, so the seal and
// the tether reach them without Docker. Two things differ:
//
//   - The gate is on the slice. systemd starts the slice only while the stand-in lives, and no container starts without it.
//   - A slice that is already active would let a late container in. So a sentry waits in the slice for the end of the stand-in,
//     and then seals it. That needs neither systemd nor a process of the node. The seal stays until the slice has stopped.

import (
	"errors"
	"strings"

	"github.com/regent/regent/manager/internal/compose"
	"github.com/regent/regent/manager/run/samehost"
)

const (
	projectSuffix = ".compose"
	exitGrace     = 250 // of a stand-in: see StopError
)

var errGrace = errors.New("a container has not stopped within its stop_grace_period")

func isProject(name string) bool { return strings.HasSuffix(name, projectSuffix) }

// Project is an app with the key compose.
type Project struct {
	name string
	spec compose.Project
}

// NewProject describes a project. env is the whole environment of compose.
func NewProject(name, file string, env []string) Project {
	return Project{name, compose.Project{File: file, Slice: samehost.Unit(name).Slice(), Env: env}}
}
