//go:build linux

package integration

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// newDisk mounts a file system of its own. freeze() stops all writes to it until thaw() or the end of the test.
func (m *host) newDisk(name string) (freeze func() (thaw func())) {
	m.T.Helper()
	const script = `truncate -s 600M "$0.img" && mkfs.ext4 -q "$0.img" && mkdir "$0" && mount -o loop "$0.img" "$0" && fsfreeze -V`
	if out, err := exec.Command("sh", "-c", script, m.File(name)).CombinedOutput(); err != nil {
		m.T.Skipf("SKIPPED: a frozen disk needs root, a loop device and fsfreeze: %v: %s", err, out)
	}
	m.T.Cleanup(func() { rig.Check(m.T, syscall.Unmount(m.File(name), syscall.MNT_DETACH)) })
	return func() func() {
		freezer := exec.Command("sh", "-c", `fsfreeze -f "$0" && echo; read line; fsfreeze -u "$0"`, m.File(name)) // it also thaws if the test is killed
		freezer.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		in, noIn := freezer.StdinPipe()
		out, noOut := freezer.StdoutPipe()
		rig.Check(m.T, noIn, noOut, freezer.Start())
		thaw := sync.OnceFunc(func() { rig.Check(m.T, in.Close(), freezer.Wait()) })
		m.T.Cleanup(thaw)
		_, err := out.Read(make([]byte, 1))
		rig.Check(m.T, err)
		return thaw
	}
}

// oneApp configures the single voter node1 with an app that writes its PID to "pids" and then runs the script.
// It returns the arguments that start the node.
func (m *host) oneApp(lease, script, keys string) []string {
	m.Write("pids", "")
	m.Write("app.sh", "echo $$ >>pids\n"+script)
	m.Configure("one.yaml", appOfOne(lease, keys), "node1@lxw")
	return []string{"node", "--sname", "node1@lxw", "--config", "one.yaml", "--new-cluster", "--start", "myapp"}
}

func appOfOne(lease, keys string) string {
	return lease + "distributed: [{app: myapp, nodes: [node1@lxw]}]\napps: {myapp: {command: [sh, app.sh]" + keys + "}}"
}

// awaitStart waits for the nth start of the app of oneApp, and returns its PID.
func (m *host) awaitStart(n int) (pid int) {
	m.T.Helper()
	wait.For(m.T, fmt.Sprint("start ", n, " of the app"), func() bool { return strings.Count(m.Read("pids"), "\n") >= n })
	_, _ = fmt.Sscan(strings.Fields(m.Read("pids"))[n-1], &pid)
	return pid
}

// startInOwnSession lets a node take its full priority, as under systemd. It has only 50 ms to act at its deadline,
// and the kernel prefers the sessions of other tests' wardens to the session of this test.
func startInOwnSession(t *testing.T, cmd *exec.Cmd) *rig.Process {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return rig.Start(t, cmd)
}

// The other voters are gone, so the node loses its lease. It must then confirm the end of its app without the disk.
func TestNodeSurvivesAFrozenDisk(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		lease, keys string
		wait        time.Duration // from the kill of the app until the warden would kill the node
	}{
		"checks":  {rig.ShortLease, ", freeze: 0s, health: {exec: ['true'], interval: 100ms, timeout: 60s}", 2 * time.Second},
		"cleanup": {"lease: 12s\n", ", cleanup: {command: [touch, cleaned], timeout: 3s}", 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newHost(t)
			freeze := m.newDisk("disk")
			args := m.oneApp(c.lease, "while sleep 0.1; do echo tick; done", c.keys)
			m.Configure("one.yaml", "servers: [node1@lxw, node2@lxw, node3@lxw]\n"+appOfOne(c.lease, c.keys), three...)
			var others []*rig.Process
			for _, name := range three[1:] {
				others = append(others, startInOwnSession(t, m.Command(m.Program, "node", "--sname", name, "--config", "one.yaml", "--new-cluster")))
			}
			signalOthers := func(s syscall.Signal) { others[0].Signal(s); others[1].Signal(s) }
			log, err := os.Create(m.File("disk/log"))
			rig.Check(t, err)
			cmd := m.Command(m.Program, append(args, "--data", "disk/data", "--log-level", "debug")...)
			cmd.Stdout, cmd.Stderr = log, log
			node := startInOwnSession(t, cmd)
			app := m.awaitStart(1)
			wait.For(t, "the app runs", func() bool { return strings.Contains(m.Read("disk/log"), "app_started") })

			thaw := freeze()
			signalOthers(syscall.SIGSTOP)
			wait.For(t, "the node kills the app", func() bool { return !alive(app) })
			time.Sleep(c.wait)
			if _, err := os.Stat(m.File("cleaned")); name == "cleanup" && err != nil {
				t.Errorf("the cleanup has not run: %v", err)
			}
			thaw()
			signalOthers(syscall.SIGCONT)
			wait.For(t, "the app runs again", func() bool { return node.Ended() || strings.Count(m.Read("pids"), "\n") >= 2 })
			if node.Ended() || node.Terminate() != 0 {
				t.Errorf("the node has not survived:\n%s", m.Read("disk/log"))
			}
			rig.Check(t, log.Close())
		})
	}
}
