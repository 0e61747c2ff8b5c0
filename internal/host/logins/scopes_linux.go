package logins

// A program in a login may ask the user's own systemd for a scope, and move a child there. tmux does so from version 3.4 on.

import (
	"strings"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/procinfo"
)

// scopesIn returns the scopes of a user's systemd, or those in one of its slices. Its services are left out: it starts them
// itself, so they have no mark.
func scopesIn(parent cgroup.Dir) (all []Login) {
	for _, d := range parent.Children() {
		switch name := d.Name(); {
		case name == "init.scope": // that systemd itself
		case strings.HasSuffix(name, ".scope"):
			all = append(all, Login(d))
		case strings.HasSuffix(name, ".slice"):
			all = append(all, scopesIn(d)...)
		}
	}
	return all
}

// ownerOfScope asks only the oldest process. A later one may be an app's visitor in the scope of somebody else.
func ownerOfScope(pids []int) (app cgroup.Dir, known bool) {
	var oldest procinfo.Stat
	for _, pid := range pids {
		p, err := procinfo.StatOf(pid)
		if err == nil && (oldest.PID == 0 || p.StartTime < oldest.StartTime) {
			oldest = p
		}
	}
	if oldest.PID == 0 {
		return "", false
	}
	// Rootless podman has its own user namespace. It shares a process among all containers of the user, and needs its cgroups.
	if users := procinfo.Namespace(oldest.PID, "user"); users != "" && users != procinfo.Namespace(procinfo.Self, "user") {
		return "", true
	}
	return appOf(oldest.PID)
}
