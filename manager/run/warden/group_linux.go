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
// groupGone asks the table, which must be newer than the kill.
func groupGone(g samehost.Group, table *samehost.Table) bool {
	if g.Cgroup != "" {
		return g.Cgroup.Empty()
	}
	if leader, err := samehost.Find(g.PGID); err == nil && leader.StartTime != g.StartTime {
		return true
	}
	members, err := table.Members(g.PGID)
	return err == nil && len(members) == 0
}
