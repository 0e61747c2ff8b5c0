//go:build linux

package integration

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func TestFirstProcessReapsOrphans(t *testing.T) {
	t.Parallel()
	unshare := []string{"--pid", "--fork", "--kill-child", "--mount-proc"}
	if err := exec.Command("unshare", append(unshare, "true")...).Run(); err != nil {
		t.Skipf("SKIPPED: a PID namespace needs root: %v", err)
	}
	m := newHost(t)
	args := m.oneApp("", "for i in $(seq 40); do (true &); done; echo done >>pids; while [ ! -e end ]; do sleep 0.05; done; exit 7", ", health: {exec: ['true'], interval: 100ms, timeout: 60s}")
	container := rig.Start(t, m.Command("unshare", append(append(unshare, m.Program), args...)...))
	m.awaitStart(2)
	node := samehost.Children(container.PID)[0]
	wait.For(t, "no zombie is left", func() bool {
		for _, pid := range samehost.Children(node) {
			if !alive(pid) {
				return false
			}
		}
		return true
	})
	m.Write("end", "")
	container.Says("app_exited", "status 7")
	rig.Check(t, syscall.Kill(node, syscall.SIGTERM))
	container.Exits(0)
}

// asUser gives the host to a user without rights, who also gets a copy of the program.
func (m *host) asUser() {
	m.T.Helper()
	if os.Getuid() != 0 {
		m.T.Skip("SKIPPED: only root can run a node as another user")
	}
	m.shell(`cp "$0" regent && chown -R 12345:12345 . && chmod o+x ..`, m.Program)
	m.User, m.Program = 12345, m.File("regent")
}

func (m *host) shell(script string, args ...string) {
	m.T.Helper()
	cmd := exec.Command("sh", append([]string{"-c", script}, args...)...)
	cmd.Dir = m.Dir
	if out, err := cmd.CombinedOutput(); err != nil {
		m.T.Fatalf("%s: %v: %s", script, err, out)
	}
}

func TestVolumeWithFSGroup(t *testing.T) {
	t.Parallel()
	const mount = "chgrp -R 12345 vol && chmod -R g+rwX vol && find vol -type d -exec chmod g+s {} +"
	for name, c := range map[string]struct{ data, mount string }{
		"top":             {"vol", mount},
		"below the top":   {"vol/data", mount},
		"only lost+found": {"vol", "chown 12345 vol"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newHost(t)
			args := append(m.oneApp("", "exec sleep 1000", ""), "--data", c.data)
			m.asUser()
			m.shell("mkdir -m 755 vol && mkdir -m 700 vol/lost+found")
			for start := 1; start <= 2; start++ {
				m.shell(c.mount)
				node := m.Begin(args...)
				wait.For(t, "the app starts", func() bool { return node.Ended() || strings.Count(m.Read("pids"), "\n") == start })
				if node.Ended() || node.Terminate() != 0 {
					t.Fatalf("start %d has failed", start)
				}
				m.shell(`! find vol -user 12345 -perm /g+w ! -path '*/groups/*' | grep .`)
			}
		})
	}
}

// The program is process 1, and is paused as by "docker pause".
func TestPausedFirstProcessIsKilledInTime(t *testing.T) {
	t.Parallel()
	unshare := []string{"--pid", "--fork", "--kill-child", "--mount-proc"}
	if err := exec.Command("unshare", append(unshare, "true")...).Run(); err != nil {
		t.Skipf("SKIPPED: a PID namespace needs root: %v", err)
	}
	m := newHost(t)
	args := m.oneApp(rig.ShortLease, "exec sleep 1000", "")
	container := rig.Start(t, m.Command("unshare", append(append(unshare, m.Program), append(args, "--warden", "off")...)...))
	m.awaitStart(1)
	first := samehost.Children(container.PID)[0]
	stopTree(first)
	wait.For(t, "the kernel has killed the node", func() bool {
		return slices.ContainsFunc(samehost.Children(first), func(pid int) bool { return !alive(pid) })
	})
	rig.Check(t, syscall.Kill(first, syscall.SIGCONT))
	container.Exits(128 + int(syscall.SIGKILL))
}

func stopTree(pid int) {
	_ = syscall.Kill(pid, syscall.SIGSTOP) // the process may have ended
	for _, child := range samehost.Children(pid) {
		stopTree(child)
	}
}
