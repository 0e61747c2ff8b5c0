package compose

// What does a freeze mean for a project? Docker knows nothing of it, so healthchecks fail. The stand-in excuses them.

import (
	"errors"
	"os"
	"time"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/fence/harm"
)

const lastFrozen systemd.File = ".frozen" // only its time counts

// Sentry returns the name of the only cgroup in the project's slice that is no container.
func Sentry(name string) string { return sentry.Of(name) }

// NoteFreeze tells the stand-in that the project is frozen now. It fails if a service is down, because none can start.
func NoteFreeze(name string) error {
	if down := Interruption(name); down != "" {
		return errors.New("the node has no lease, and the project is " + down)
	}
	return os.WriteFile(lastFrozen.Of(name), []byte("\n"), 0o600)
}

// isExcused reports whether Docker's verdict on a container may stem from a freeze.
func (p App) isExcused(c Container) bool {
	file, err := os.Stat(lastFrozen.Of(p.name))
	return err == nil && time.Since(file.ModTime()) < c.Healthcheck.verdictMax()
}

// hasJustThawed reports whether the end of a container may be an effect of a freeze.
func (p App) hasJustThawed(c Container) bool {
	file, err := os.Stat(lastFrozen.Of(p.name))
	return err == nil && c.State.StartedAt.Before(file.ModTime()) && time.Since(file.ModTime()) <= harm.Aftermath
}
