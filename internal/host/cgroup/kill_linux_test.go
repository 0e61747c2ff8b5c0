package cgroup

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

func TestCgroupIsKilledWithoutItsKillFile(t *testing.T) {
	node := newCgroup(t)
	defer node.Kill()
	instance := node.Child("1")
	if err := instance.Create(0o700); err != nil {
		t.Fatal(err)
	}
	app := exec.Command("sh", "-c", `echo $$ >"$0"; while :; do setsid sleep 1000 & sleep 0.01; done`, instance.file("cgroup.procs"))
	if err := app.Start(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the app has daemons", func() bool { return len(instance.Members()) > 5 })
	wait.For(t, "the cgroup is empty", func() bool { node.killEach(); return node.Empty() })
	if err := app.Wait(); !strings.Contains(fmt.Sprint(err), "killed") {
		t.Errorf("the app has ended with %v", err)
	}
}

func TestOrdinaryDirectoryIsNotKilled(t *testing.T) {
	dir, other := Dir(t.TempDir()), exec.Command("sleep", "1000")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir.file("cgroup.procs"), fmt.Append(nil, other.Process.Pid), 0o600); err != nil {
		t.Error(err)
	}
	dir.Kill()
	_ = other.Process.Signal(syscall.SIGTERM) // has no effect after SIGKILL
	if err := other.Wait(); !strings.Contains(fmt.Sprint(err), "terminated") {
		t.Errorf("the process has ended with %v", err)
	}
}
