//go:build linux

package integration

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// fullPipe returns a pipe that nobody reads, and that takes no more.
func fullPipe(t *testing.T) *os.File {
	r, w, err := os.Pipe()
	rig.Check(t, err)
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	size, err := unix.FcntlInt(w.Fd(), unix.F_GETPIPE_SZ, 0)
	rig.Check(t, err)
	_, err = w.Write(make([]byte, size))
	rig.Check(t, err)
	return w
}

// procStatus returns the first word of a line in /proc/PID/status.
func procStatus(t *testing.T, pid any, name string) string {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%v/status", pid))
	rig.Check(t, err)
	_, rest, _ := strings.Cut(string(text), "\n"+name+":")
	return strings.Fields(rest)[0]
}

func TestNodeOutlivesItsOutput(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	// Each function sets cmd.Stdout. Its result, if any, runs when the app has started.
	for name, spoil := range map[string]func(*testing.T, *exec.Cmd) func() error{
		"reader gone": func(t *testing.T, cmd *exec.Cmd) func() error {
			r, w, err := os.Pipe()
			rig.Check(t, err, r.Close())
			cmd.Stdout = w
			return w.Close
		},
		"reader stuck": func(t *testing.T, cmd *exec.Cmd) func() error { cmd.Stdout = fullPipe(t); return nil },
		"closed at start": func(_ *testing.T, cmd *exec.Cmd) func() error {
			cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `exec "$@" <&- >&- 2>&-`, "sh"}, cmd.Args...)
			return nil
		},
		"disk full": func(t *testing.T, cmd *exec.Cmd) func() error {
			full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
			rig.Check(t, err)
			cmd.Stdout = full
			return full.Close
		},
		"terminal hung up": func(t *testing.T, cmd *exec.Cmd) func() error {
			master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
			rig.Check(t, err)
			n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
			rig.Check(t, err, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
			terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
			rig.Check(t, err)
			t.Cleanup(func() { _ = terminal.Close() })
			cmd.Stdout, cmd.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 1}
			return master.Close
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newHost(t)
			cmd := m.Command(m.Program, m.oneApp("", "seq 30000; echo printed >>pids; exec sleep 1000", "")...)
			later := spoil(t, cmd)
			cmd.Stderr = cmd.Stdout
			node := rig.Start(t, cmd)
			m.awaitStart(2)
			if later != nil {
				rig.Check(t, later())
			}
			m.despite("does not run", "restart", "myapp") // until the node has seen the start
			app := m.awaitStart(3)
			var ignored uint64
			if _, err := fmt.Sscanf(procStatus(t, app, "SigIgn"), "%x", &ignored); err != nil || ignored&(1<<(syscall.SIGPIPE-1)) != 0 {
				t.Errorf("the app ignores the signals %x: %v", ignored, err)
			}
			if code := node.Terminate(); code != 0 || alive(app) {
				t.Errorf("exit code %d; the app is alive: %t", code, alive(app))
			}
		})
	}
}

func TestStuckOutputHoldsUpNoCommand(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	begin := func(args ...string) *rig.Process {
		cmd := m.Command(m.Program, args...)
		cmd.Stdout, cmd.Stderr = fullPipe(t), fullPipe(t)
		return rig.Start(t, cmd)
	}
	begin("node", "--sname", "node1@lxw", "--config", "missing.yaml").Exits(2)

	clients := m.Configure("three.yaml", "lease: 600s\n"+threeOnes+sleeper, three...)
	nodes := map[string]*rig.Process{}
	for _, n := range three {
		nodes[n] = begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	m.Ready(clients, "myapp")
	notify := begin("notify", "--name", "stuck", "--events", "all", "--", "sh", "-c", "echo sent; touch sent")
	begin("run", "job", "--", "sh", "-c", "exit 9").Exits(9)
	store := kv.Assume(m.Connect(clients["node2@lxw"]), kv.Options{Cluster: "default"})
	wait.For(t, "notify has made its cursor", func() bool { // it sends only later events
		cursor, _, _ := store.ReadCursor(t.Context(), "stuck")
		return cursor != nil
	})

	nodes["node1@lxw"].Kill()
	m.awaitEvent(clients["node2@lxw"], "node_down", "node1@lxw")
	wait.For(t, "notify has sent an event", func() bool { _, err := os.Stat(m.File("sent")); return err == nil })
	if code := notify.Terminate(); code != 0 {
		t.Errorf("notify: exit code %d", code)
	}
}
