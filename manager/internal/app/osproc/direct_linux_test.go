package osproc

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

// withCgroups makes the rig fork its commands itself: it has cgroups, and no helper waits.
func withCgroups(t *testing.T, r *rig, id policy.Nonce) *rig {
	t.Helper()
	all, err := samehost.CreateCgroup(id)
	if err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	t.Cleanup(func() {
		wait.For(t, "all processes end", func() bool { all.Kill(); return all.Empty() })
		all.Remove()
	})
	helpersOnlyUntil.Store(0)
	r.Pool = NewPool(0, "", func() cgroup.Dir { c, _ := samehost.CreateInstanceCgroup(all); return c })
	return r
}

func newID() policy.Nonce { return policy.Nonce(rand.Text()) }

func TestCommandCanNotTellWhoForkedIt(t *testing.T) {
	inherited, err := unix.Open(os.DevNull, unix.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(inherited) }()
	const script = `pwd; id; umask; ulimit -n; env | sort; ls /proc/$$/fd; grep -E '^(Sig(Blk|Ign)|Cap)' /proc/self/status
		set -- $(cat /proc/$$/stat); echo $(($1-$5)) $(($1-$6)); echo up >/dev/stderr`
	byHelper, byNode := shell(script), withCgroups(t, shell(script), newID())
	for _, r := range []*rig{byHelper, byNode} {
		r.Command.Dir, r.Command.Command[2] = "/", "exec >&2; "+script
		_, _ = unix.FcntlInt(uintptr(inherited), unix.F_SETFD, 0)
		if e := r.run(t).Result(); !e.Normal || !r.groups.empty() {
			t.Fatalf("%+v, groups %v", e, r.groups.live)
		}
	}
	if byHelper.text() != byNode.text() {
		t.Errorf("by a helper:\n%s\nby the node:\n%s", byHelper.text(), byNode.text())
	}
	if all := byNode.groups.all; len(all) != 2 || all[0].PGID != samehost.NoPGID || all[1].Cgroup != all[0].Cgroup || all[1].StartTime == 0 {
		t.Errorf("want the cgroup and then the process group, got %+v", all)
	}
}

func TestNodeDoesNotForkForAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: needs root")
	}
	r := withCgroups(t, shell("true"), newID())
	r.Command.Dir, r.Command.User = "/", "nobody"
	if e := r.run(t).Result(); !e.Normal || len(r.groups.all) != 1 || r.groups.all[0].PGID == samehost.NoPGID {
		t.Errorf("%+v, groups %+v", e, r.groups.all)
	}
}

// The node dies after the fork, before it has recorded the process group. The command has a child by then.
func TestRecordOfTheCgroupAloneEndsTheCommand(t *testing.T) {
	id, dir := newID(), filepath.Join(t.TempDir(), "groups")
	file, err := samehost.CreateGroups(dir, id)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	r := withCgroups(t, shell("setsid sleep 1000 & echo $! >pid; exec sleep 1000"), id)
	r.Command.Dir = t.TempDir()
	dead := make(chan struct{})
	r.groups.onAdd = func(g samehost.Group) error {
		if g.PGID != samehost.NoPGID {
			<-dead
			return nil
		}
		if !g.Cgroup.Empty() {
			t.Error("the command runs before its cgroup is recorded")
		}
		return file.Add(g)
	}
	r.run(t)
	defer close(dead)
	var pid []byte
	wait.For(t, "the child runs", func() bool { pid, _ = os.ReadFile(r.Command.Dir + "/pid"); return len(pid) > 0 })
	text, _ := os.ReadFile(file.Path())
	_, lines, _ := strings.Cut(string(text), "\n")
	if err := os.WriteFile(file.Path(), fmt.Appendf(nil, "regent groups 2 %d 1\n%s", os.Getpid(), lines), 0o600); err != nil { // another start time
		t.Fatal(err)
	}
	if err := samehost.KillAppsOfDeadParent(file.Path(), drainMax); err != nil || !gone(atoi(t, strings.TrimSpace(string(pid)))) {
		t.Errorf("the child survives: %v", err)
	}
}

func TestNoForkIfRecordingTheCgroupFails(t *testing.T) {
	full := errors.New("disk full")
	r := withCgroups(t, shell("touch executed"), newID())
	r.Command.Dir, r.groups.onAdd = t.TempDir(), func(samehost.Group) error { return full }
	if err := started(r.run(t)); !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(r.Command.Dir); len(entries) != 0 || err != nil {
		t.Errorf("it was executed: %v, %v", entries, err)
	}
}

// A file lease makes the kernel hold up each exec, as a hanging file server does.
func TestNodeDoesNotForkWhileAnInterpreterHangs(t *testing.T) {
	sh, script := filepath.Join(t.TempDir(), "sh"), filepath.Join(t.TempDir(), "script")
	if err := errors.Join(os.WriteFile(sh, []byte("#!/bin/sh\n"), 0o700), os.WriteFile(script, []byte("#!"+sh+"\n"), 0o700)); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(sh)
	if err != nil {
		t.Fatal(err)
	}
	defer closeAll(file)
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skip("SKIPPED: no file leases: ", err)
	}
	r := withCgroups(t, newRig(script), newID())
	recorded := make(chan int, 2)
	r.groups.onAdd = func(g samehost.Group) error { recorded <- g.PGID; return nil }
	i := r.run(t)
	if <-recorded == samehost.NoPGID {
		t.Error("the node has forked the command itself")
	}
	runtime.GC() // it needs all of Go's scheduler
	closeAll(file)
	if e := i.Result(); !e.Normal {
		t.Errorf("%+v", e)
	}
}
