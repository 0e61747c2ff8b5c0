package cgroup

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// A shell is process 1 of a container, and this test is its child.
func TestNodeMakesRoomForLimitsInAContainer(t *testing.T) {
	if home := Dir(os.Getenv("CONTAINER_CGROUP")); home != "" {
		if moveToLeaf(home); home.occupied() {
			t.Errorf("the container's cgroup still has the processes %q", home.read("cgroup.procs"))
		}
		return
	}
	if Home() == "" || os.Getuid() != 0 {
		t.Skip("SKIPPED: needs root, and cgroups of version 2")
	}
	home, err := os.MkdirTemp(string(Home()), "container")
	if err != nil {
		t.Skip("SKIPPED: can't make a cgroup: ", err)
	}
	defer os.Remove(home)
	defer os.Remove(filepath.Join(home, LeafName))
	cmd := exec.Command("sh", "-c", `echo 0 > "$CONTAINER_CGROUP/cgroup.procs" && "$0" "$1"; exit $?`, os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "CONTAINER_CGROUP="+home)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		t.Skip("SKIPPED: can't make a PID namespace: ", err)
	}
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
