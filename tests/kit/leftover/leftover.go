// Package leftover removes what a killed node leaves behind in a test: its warden and its cgroups. If the
// whole cluster is gone, a warden would try for two leases to reach the store.
//
// The package finds both through the groups files in the test's directories, so it touches no other test.
// It does nothing on systems other than Linux.
package leftover

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

const patience = 5 * time.Second // short, because some tests freeze their processes

var registered sync.Map // the tests that have called RemoveAfter

// RemoveAfter removes the leftovers of all dead nodes at the end of the test. Their data directories must
// be below a t.TempDir(). Call it before you register the cleanup that ends the nodes. Only a test's first
// call has an effect.
func RemoveAfter(t testing.TB) {
	if _, again := registered.LoadOrStore(t, nil); again {
		return
	}
	root := filepath.Dir(t.TempDir())
	t.Cleanup(func() {
		registered.Delete(t)
		for _, r := range runsBelow(root) {
			if !r.node.alive() {
				r.remove(t)
			}
		}
	})
}

// Kill kills a process. If it is a node with a data directory below dir, Kill also removes its leftovers.
// Then no warden keeps the node's output open, and exec.Cmd.Wait returns at once.
func Kill(t testing.TB, p *os.Process, dir string) {
	if p.Kill() != nil {
		return // it has ended before, and its pid may be in use again
	}
	for _, r := range runsBelow(dir) {
		if r.node.pid == p.Pid {
			r.remove(t)
		}
	}
}

// Wardens returns the pids of the living wardens of the nodes with a data directory below dir.
func Wardens(dir string) (pids []int) {
	for _, r := range runsBelow(dir) {
		if r.warden.alive() {
			pids = append(pids, r.warden.pid)
		}
	}
	return pids
}

type process struct {
	pid   int
	start string // in clock ticks after boot
}

func (p process) alive() bool {
	stat := read(fmt.Sprintf("/proc/%d/stat", p.pid))
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
	return len(fields) > 19 && fields[19] == p.start && fields[0] != "Z"
}

// nodeRun is one run of a node.
type nodeRun struct {
	id, dataDir  string
	node, warden process
	apps         []process // the leaders of the process groups
}

// runsBelow reads the groups files itself, because package samehost refuses the files of other users.
func runsBelow(dir string) (runs []nodeRun) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && filepath.Base(filepath.Dir(path)) == "groups" {
			if r := readRun(path); r.node.pid != 0 {
				runs = append(runs, r)
			}
		}
		return nil
	})
	return runs
}

func readRun(path string) nodeRun {
	r, text := nodeRun{id: filepath.Base(path), dataDir: filepath.Join(path, "../..")}, read(path)
	_, _ = fmt.Sscanf(text, "regent groups 2 %d %s", &r.node.pid, &r.node.start)
	for line := range strings.Lines(text) {
		var p process
		var verb, app string
		switch _, _ = fmt.Sscan(line, &verb, &p.pid, &p.start, &app); {
		case verb == "+" && app == "-":
			r.warden = p
		case verb == "+":
			r.apps = append(r.apps, p)
		case verb == "-":
			r.apps = slices.DeleteFunc(r.apps, func(other process) bool { return other == p })
		}
	}
	return r
}

// remove first lets the warden kill the apps and run their cleanups.
func (r nodeRun) remove(t testing.TB) {
	wait.Within(patience, func() bool { return !r.node.alive() && (!r.warden.alive() || r.appsEnded()) })
	if p, err := os.FindProcess(r.warden.pid); err == nil && r.warden.alive() {
		_, _ = p.Kill(), p.Release()
	}
	if !wait.Within(patience, func() bool { return !r.warden.alive() }) {
		t.Errorf("the warden %d outlives the test", r.warden.pid)
	}
	_, own, _ := strings.Cut("\n"+read("/proc/self/cgroup"), "\n0::")
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		dir := cgroup.Dir(filepath.Join(mount, strings.TrimSpace(own), "regent-"+r.id))
		dir.Kill()
		wait.Within(patience, dir.Empty)
	}
	samehost.RemoveCgroups(policy.Nonce(r.id))
}

func (r nodeRun) appsEnded() bool {
	cleanups, _ := filepath.Glob(filepath.Join(r.dataDir, "cleanups", r.id+".*"))
	return len(cleanups) == 0 && !slices.ContainsFunc(r.apps, func(leader process) bool {
		group := samehost.Group{PGID: leader.pid}
		_, _ = fmt.Sscan(leader.start, &group.StartTime)
		return group.Survivor() != 0
	})
}

func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}
