package samehost

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
)

// The functions of this file run in regent-sweep, which systemd starts when a node has ended. Other processes of that node
// may still be at work. Each step may be done twice, so the sweep does not rely on them, and does not disturb them.

// SweepService kills the apps in the cgroup of this process's service. It reads no disk. The result has the runs of the node
// that have left a cgroup, which a node that stops in order does not.
func SweepService() (runs []policy.Nonce) { return sweep(cgroup.Home()) }

func sweep(service cgroup.Dir) (runs []policy.Nonce) {
	if service == "" {
		return nil
	}
	var killed []cgroup.Dir
	for _, run := range service.Children() {
		id, isRun := strings.CutPrefix(run.Name(), cgroupPrefix)
		if !isRun || run.Name() == cgroup.LeafName {
			continue
		}
		runs = append(runs, policy.Nonce(id))
		for _, instance := range run.Children() {
			if !hasHelper(instance) { // an idle exec helper may run cleanups there
				instance.Kill()
				killed = append(killed, instance)
			}
		}
	}
	logins.Kill(killed...)
	if len(runs) > 0 {
		killOrphans(service)
		killOrphans(service.Child(cgroup.LeafName))
	}
	return runs
}

// SweepCommand is SweepService for a service that has "regent run" and no node. That command has no cgroup of its own.
func SweepCommand() {
	killOrphans(cgroup.Home())
}

// othersIn returns the processes directly in the cgroup, except this one.
func othersIn(c cgroup.Dir) []int {
	return slices.DeleteFunc(c.Members(), func(pid int) bool { return pid == os.Getpid() })
}

// hasHelper reports whether a process that Reexec has started runs in the cgroup.
func hasHelper(c cgroup.Dir) bool {
	return slices.ContainsFunc(othersIn(c), func(pid int) bool { return strings.HasPrefix(procinfo.Name(pid), "Regent-") })
}

// killOrphans ends what killed helpers have left in the cgroup, such as a half-done cleanup or mount. While a helper
// lives, those processes may be its own.
func killOrphans(c cgroup.Dir) {
	holdsWithin(nodeGrace, func() bool {
		left := othersIn(c)
		if len(left) == 0 || hasHelper(c) {
			return true
		}
		for _, pid := range left {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		return false
	})
}

// DeadRuns returns the groups files in a directory whose node has ended since the boot.
func DeadRuns(groupsDir string) (groupsFiles []string) {
	entries, _ := os.ReadDir(groupsDir)
	for _, e := range entries {
		path := filepath.Join(groupsDir, e.Name())
		if f, err := readGroupsFile(path); err == nil && !writtenBeforeBoot(path) && !mayBeAlive(f.pid, f.start) {
			groupsFiles = append(groupsFiles, path)
		}
	}
	return groupsFiles
}

// SweepRun kills the apps that a file of DeadRuns lists, units and projects too. It then waits for their cleanups,
// and runs those that no warden does. The limit applies to each wait for processes.
func SweepRun(groupsFile string, limit time.Duration, log *slog.Logger) {
	f, err := readGroupsFile(groupsFile)
	if err != nil {
		return
	}
	// The file may be old, so the number of a session alone does not identify a process.
	isOfApp := func(g Group, pid int) bool { return bySession(g, pid) && hasEnv(pid, "REGENT_APP", string(g.App)) }
	if _, err := killAndWait(living(f.apps()), isOfApp, limit); err != nil {
		log.Error("processes are left from the node, and can't be killed", "err", err)
	}
	wardenWorks := func() bool {
		warden, alive := f.warden()
		return alive && warden.State != 'T' && warden.State != 't'
	}
	// The kernel ends a warden that hangs, so this wait needs no limit.
	for awaitsCleanup(groupsFile) && wardenWorks() {
		time.Sleep(20 * time.Millisecond)
	}
	if awaitsCleanup(groupsFile) {
		CleanUpAfterNode(groupsFile, limit, log)
	}
}
