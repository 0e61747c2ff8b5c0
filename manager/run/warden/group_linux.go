package warden

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/run/samehost"
)

// killGroup sends SIGKILL to the group, and to processes that have left the group but not its
// cgroup. The agent keeps the group's number in use until the group is gone. So if the leader has
// another start time, the group is gone.
func killGroup(g samehost.Group) {
	leader, err := samehost.Find(g.PGID)
	if err == nil && leader.StartTime == g.StartTime || errors.Is(err, fs.ErrNotExist) {
		_ = unix.Kill(-g.PGID, unix.SIGKILL)
	}
	g.Cgroup.Kill()
}

// groupGone reports whether the whole group is dead. Call it after killGroup. If the processes
// can't be checked, they count as alive.
//
// A cgroup holds everything that the app has started, so an empty cgroup is enough. Without one,
// groupGone searches the process table. That takes milliseconds on a host with many processes. One
// search is enough, because a process with a pending SIGKILL does not fork.
func groupGone(g samehost.Group) bool {
	if g.Cgroup != "" {
		return g.Cgroup.Empty()
	}
	if errors.Is(unix.Kill(-g.PGID, 0), unix.ESRCH) {
		return true
	}
	if leader, err := samehost.Find(g.PGID); err == nil && leader.StartTime != g.StartTime {
		return true
	}
	members, err := samehost.Members(g.PGID)
	return err == nil && len(members) == 0
}
