package samehost

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/regent/regent/internal/host/logins"
)

// Survivor returns a living process of the group or of its cgroup; 0: there is none.
func (g Group) Survivor() int {
	if members, _ := g.members(new(table)); len(members) > 0 {
		return members[0].PID
	}
	if pids := g.Unit.Processes(); len(pids) > 0 {
		return pids[0]
	}
	if pids := logins.Processes(g.Cgroup); len(pids) > 0 {
		return pids[0]
	}
	if pids := g.Cgroup.Processes(); len(pids) > 0 {
		return pids[0]
	}
	return 0
}

// AwaitGone returns when the process of pidfd and all the groups are gone. It kills nothing.
func AwaitGone(pidfd int, groups []Group) {
	for !endsWithin(pidfd, 0) || len(living(groups)) > 0 {
		time.Sleep(20 * time.Millisecond)
	}
}

// Survivors returns the groups of the node's earlier runs that KillEarlierRuns could not end. It
// skips groups that are marked as local. The configuration can't tell which those are: it may have changed.
func (g *Groups) Survivors() (left []Group) {
	dir := filepath.Dir(g.path)
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		path := filepath.Join(dir, file.Name())
		if f, err := readGroupsFile(path); err == nil && path != g.path && !writtenBeforeBoot(path) {
			left = append(left, living(f.apps())...)
		}
	}
	return slices.DeleteFunc(left, func(group Group) bool { return group.Local })
}
