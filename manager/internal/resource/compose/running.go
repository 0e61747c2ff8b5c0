package compose

// Does a project that runs without regent show that it could not run as an app?

import (
	"context"
	"fmt"
	"slices"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/resource/project"
)

// firstOnly matches the command lines of s6-overlay and systemd, which exit unless they are process 1.
var firstOnly = lazy.Compile(`^(/package/admin/s6[^\x00]*/s6-svscan|[^\x00]*/systemd|(/usr)?/sbin/init)\x00`)

// checkRunning refuses such a project, so that nothing stops it.
func (m Model) checkRunning(ctx context.Context, d Daemon, all []Container) error {
	all = slices.DeleteFunc(slices.Clone(all), func(c Container) bool { return !m.Makes(c) || c.InSliceOfApp() })
	if !slices.ContainsFunc(all, func(c Container) bool { return c.State.Status == "running" }) {
		return nil
	}
	for _, c := range all {
		name := c.Labels.Service
		t := project.Tolerated{
			Rule: m.restartRule(name), Exited: c.State.Status == "exited", Code: c.State.ExitCode, Ran: c.State.FinishedAt.Sub(c.State.StartedAt),
		}
		switch {
		case t.HasFailed() && !d.WasSignalled(ctx, c, c.State.StartedAt): // the node may be stopping the project
			return fmt.Errorf("the service %s has ended with the exit code %d. That would be a crash of the whole app. "+
				"Let it exit with 0, or move it to an inactive profile. If it won't fail again, run: docker start %s", name, t.Code, c.Name)
		case c.State.Status == "running" && m.AddsInit(name) && firstOnly.MatchString(procinfo.CommandLine(c.State.Pid)):
			return fmt.Errorf("the program of the service %s must be process 1, but regent would add an init. Give the service init: false", name)
		}
	}
	return nil
}
