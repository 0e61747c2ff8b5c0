package samehost

import "github.com/regent/regent/internal/host/procinfo"

// What a script starts through "su -" is outside of the app's cgroup, until a living node has moved it back. So each kill
// and each proof also covers the app's logins. procinfo/logins_linux.go has the whole story.

// killLogins kills the logins of all these cgroups with one search. Kill the cgroups first, or they could open new ones.
func killLogins(cgroups ...Cgroup) {
	logins := procinfo.Logins()
	for _, c := range cgroups {
		for _, l := range logins[string(c)] {
			Cgroup(l).Kill()
		}
	}
}

// hasLogin reports whether a process of the cgroup is in a login. The first call starts the search.
func (t *table) hasLogin(c Cgroup) bool {
	if t.logins == nil {
		t.logins = new(procinfo.Logins())
	}
	return len((*t.logins)[string(c)]) > 0
}

func processesInLogins(c Cgroup) (pids []int) {
	for _, l := range procinfo.Logins()[string(c)] {
		pids = append(pids, l.Processes()...)
	}
	return pids
}
