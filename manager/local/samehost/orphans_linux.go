package samehost

// A process that calls AdoptOrphans can kill all its descendants, even those that have left their process group.
// Never call the functions of this file in a node with commands: they would take its children.

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// AdoptOrphans makes this process the new parent of its orphaned descendants.
func AdoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// Children returns the children of a process. It doesn't search the process table, because a process that keeps
// forking would outrun that search.
func Children(parent int) (pids []int) {
	return slices.DeleteFunc(procinfo.Children(parent), func(pid int) bool { return pid == 1 }) // for kill(2), -1 means all processes
}

// KillTrees kills these processes, their descendants, and the groups that they lead. It may miss a process that
// starts meanwhile. That one becomes a child of this process.
func KillTrees(pids []int) {
	for _, pid := range pids {
		_ = unix.Kill(-pid, unix.SIGSTOP) // a stopped process keeps its children, so their numbers stay valid
		_ = unix.Kill(pid, unix.SIGSTOP)
		KillTrees(Children(pid))
		_ = unix.Kill(pid, unix.SIGKILL)
		_ = unix.Kill(-pid, unix.SIGKILL)
	}
}

// ReapChildren removes the children that have ended, and reports whether no child is left. It calls changed()
// for each, unless that is nil. The options are more flags for wait4.
func ReapChildren(options int, changed func(pid int, status unix.WaitStatus)) bool {
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, unix.WNOHANG|unix.WALL|options, nil)
		if pid <= 0 {
			return errors.Is(err, unix.ECHILD)
		}
		if changed != nil {
			changed(pid, status)
		}
	}
}

// Pause is time.Sleep for less than a millisecond. Go would round such a time up.
func Pause(d time.Duration) { _ = unix.Nanosleep(new(unix.NsecToTimespec(int64(d))), nil) }
