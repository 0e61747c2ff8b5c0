package osproc

// adoptOrphans makes this process, regent-cleanup, the new parent of its orphaned descendants. So
// killChildren also finds processes that have left the cleanup's process group. Never call the functions
// of this file in a node.

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// killChildren kills all children of this process, and the groups that they lead. It doesn't search the
// process table, because a process that keeps forking would outrun that search.
func killChildren() {
	lists, _ := filepath.Glob("/proc/self/task/*/children")
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		for word := range strings.FieldsSeq(string(text)) {
			if pid, _ := strconv.Atoi(word); pid > 1 {
				_ = unix.Kill(pid, unix.SIGKILL)
				_ = unix.Kill(-pid, unix.SIGKILL)
			}
		}
	}
}

// reapChildren removes the children that have ended, and reports whether no child is left.
func reapChildren() bool {
	for {
		if pid, err := unix.Wait4(-1, nil, unix.WNOHANG|unix.WALL, nil); pid <= 0 {
			return errors.Is(err, unix.ECHILD)
		}
	}
}
