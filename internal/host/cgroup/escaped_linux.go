package cgroup

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// CheckGroups fails if a process has left the cgroup, but not its process group. A kill would reach that process, and a
// freeze does not. A group with a leader outside does not count: for a moment, a new process is in that of systemd or Docker.
func (d Dir) CheckGroups() error {
	inside, groups := map[int]bool{}, map[int]bool{}
	for _, pid := range d.Processes() {
		inside[pid] = true
	}
	for pid := range inside {
		if group, _ := unix.Getpgid(pid); group > 1 && (inside[group] || !lives(group)) {
			groups[group] = true
		}
	}
	all, err := procinfo.All()
	for _, pid := range all {
		if !inside[pid] {
			if group, _ := unix.Getpgid(pid); groups[group] && lives(pid) {
				return fmt.Errorf("process %d has left the app's cgroup", pid)
			}
		}
	}
	return err
}

func lives(pid int) bool {
	stat, err := procinfo.StatOf(pid)
	return err == nil && stat.State != 'Z' && stat.State != 'X'
}
