package samehost

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

func TestSweepKillsAppsAndOrphansButNoHelper(t *testing.T) {
	service, err := CreateCgroup(policy.Nonce(rand.Text()))
	if err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	t.Cleanup(service.Remove)
	start := func(below, name string) (pid int) {
		cmd := exec.Command("sh", "-c", "printf %s $0 >/proc/self/comm; read line", name)
		if _, err := cmd.StdinPipe(); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		dir := filepath.Join(string(service), below)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := cgroup.Dir(dir).Add(cmd.Process.Pid); err != nil {
			t.Fatal(err)
		}
		wait.For(t, "the process has its name", func() bool { return procinfo.Name(cmd.Process.Pid) == name })
		return cmd.Process.Pid
	}
	isKilled := func(pid int) bool {
		p, err := Find(pid)
		return err != nil || p.Gone() || procinfo.KillPending(pid)
	}
	orphan := start("", "orphan")
	if runs := sweep(service); len(runs) > 0 || isKilled(orphan) {
		t.Fatalf("after an orderly stop, the sweep has found %v, or has killed a process", runs)
	}
	app := start("regent-run/1", "app")
	spared := []int{start("regent-run/2", "Regent-exec"), start("regent-run/2", "cleanup"), start(cgroup.LeafName, "Regent-warden"), start(cgroup.LeafName, "cleanup")}
	if runs := sweep(service); !slices.Equal(runs, []policy.Nonce{"run"}) {
		t.Errorf("found the runs %v", runs)
	}
	wait.For(t, "the app and the orphan are killed", func() bool { return isKilled(app) && isKilled(orphan) })
	if slices.ContainsFunc(spared, isKilled) {
		t.Error("a helper or its cleanup was killed")
	}
}
