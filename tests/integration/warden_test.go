//go:build linux

package integration

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// tree is an app that is hard to kill. It ignores SIGTERM. It has a child, a
// grandchild without a parent, and a daemon in its own session. Each process
// writes its PID to a file.
const tree = `trap '' TERM
echo "$$ leader $REGENT_NODE" >>pids
sh -c 'trap "" TERM; echo "$$ child $REGENT_NODE" >>pids; sleep 1000' &
sh -c '(sh -c "echo \$\$ orphan $REGENT_NODE >>pids; exec sleep 1000" &)'
setsid sh -c 'echo "$$ daemon $REGENT_NODE" >>pids; exec sleep 1000' &
while :; do sleep 1; done
`

// guarded is a cluster of three nodes on one host. Its app is the script in the constant tree.
type guarded struct {
	*host
	clients map[string]string
	nodes   map[string]*rig.Process
}

func newGuarded(t *testing.T, lease string) *guarded {
	t.Helper()
	g := &guarded{host: newHost(t), nodes: map[string]*rig.Process{}}
	g.Write("tree.sh", tree)
	g.Write("pids", "")
	one := strings.ReplaceAll(threeOnes, "timeout: 2s", "timeout: 0s")
	g.clients = g.Configure("three.yaml", lease+one+fmt.Sprintf("\napps: {myapp: {command: [sh, tree.sh], dir: %q, stop: {timeout: 200ms}}}", g.Dir), three...)
	for _, n := range three {
		g.boot(n)
	}
	t.Cleanup(g.sweep)
	g.runsOn("node1@lxw")
	g.Ready(g.clients, "myapp")
	return g
}

func (g *guarded) boot(name string, more ...string) {
	g.T.Helper()
	g.nodes[name] = g.Begin(append([]string{"node", "--sname", name, "--config", "three.yaml", "--data", "data-" + name, "--start", "myapp"}, more...)...)
}

// runsOn waits until all processes of the app run on a node, and returns them.
func (g *guarded) runsOn(node string) (pids []int) {
	g.T.Helper()
	wait.Seeing(g.T, "the app runs on "+node, func() (string, bool) { pids = g.pids(node); return g.Read("pids"), len(pids) == len(roles) })
	return pids
}

// roles names the processes of the tree script. The last one leaves the process group.
var roles = []string{"leader", "child", "orphan", "daemon"}

// pids returns the processes of the app on a node, in the same order as the
// roles slice.
func (g *guarded) pids(node string) (pids []int) {
	text := g.Read("pids")
	for _, role := range roles {
		for line := range strings.Lines(text) {
			f := strings.Fields(line)
			if len(f) == 3 && f[1] == role && f[2] == node && strings.HasSuffix(line, "\n") {
				pid, _ := strconv.Atoi(f[0])
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// sweep kills all nodes and the processes that are left of the app.
func (g *guarded) sweep() {
	for _, p := range g.nodes {
		p.Kill()
	}
	for _, n := range three {
		for _, pid := range g.pids(n) {
			if g.cgroups() {
				wait.For(g.T, fmt.Sprintf("the warden of %s has killed process %d", n, pid), func() bool { return !alive(pid) })
			}
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

func alive(pid int) bool {
	p, err := samehost.Find(pid)
	return err == nil && !p.Gone()
}

// cgroups reports whether the nodes could put their apps into cgroups.
func (g *guarded) cgroups() bool {
	for _, p := range g.nodes {
		if strings.Contains(p.Stderr(), "no cgroups to put apps in") {
			return false
		}
	}
	return true
}

// killable returns the processes of the app that regent promises to kill. Without cgroups it can't find
// the daemon, which has left the process group: see docs/guarantee.md.
func (g *guarded) killable(app []int) []int {
	g.T.Helper()
	if g.cgroups() {
		return app
	}
	g.T.Log("SKIPPED in part: no cgroup of version 2 is writable, so daemons are not ended")
	return slices.Clone(app[:slices.Index(roles, "daemon")])
}

// warden returns the warden of a node, which is its child process.
func (g *guarded) warden(node string) (pid int) {
	g.T.Helper()
	wait.For(g.T, node+" has a warden", func() bool { pid = wardenOf(g.nodes[node].PID); return pid != 0 })
	return pid
}

func wardenOf(node int) int {
	if pids := childrenOf(node, "regent-warden"); len(pids) > 0 {
		return pids[0]
	}
	return 0
}

// childrenOf returns the child processes of a node that have this name.
func childrenOf(node int, name string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, f := range files {
		line, err := os.ReadFile(f)
		if err != nil || !strings.HasPrefix(string(line), name+"\x00") {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(f)))
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue
		}
		_, after, _ := strings.Cut(string(stat), ") ")
		if f := strings.Fields(after); len(f) > 1 && f[1] == strconv.Itoa(node) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// watched tracks whether each process in a set is still alive.
type watched struct {
	fds  []int
	pids []int
}

func watch(t *testing.T, pids ...int) *watched {
	t.Helper()
	w := &watched{pids: pids}
	for _, pid := range pids {
		fd, err := unix.PidfdOpen(pid, 0)
		if err != nil {
			t.Fatalf("process %d: %v", pid, err)
		}
		w.fds = append(w.fds, fd)
	}
	t.Cleanup(func() {
		for _, fd := range w.fds {
			_ = unix.Close(fd)
		}
	})
	return w
}

// left returns the processes that are alive.
func (w *watched) left() (pids []int) {
	for i, fd := range w.fds {
		poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(poll, 0)
		for errors.Is(err, unix.EINTR) {
			n, err = unix.Poll(poll, 0)
		}
		if n == 0 {
			pids = append(pids, w.pids[i])
		}
	}
	return pids
}

// all waits until all watched processes are gone.
func (w *watched) all(t *testing.T) {
	t.Helper()
	wait.Seeing(t, "the processes are gone", func() (string, bool) { return fmt.Sprint(w.left(), " of ", w.pids), len(w.left()) == 0 })
}

// gone checks that all watched processes are gone already.
func (w *watched) gone(t *testing.T) {
	t.Helper()
	if left := w.left(); len(left) > 0 {
		t.Fatalf("processes %v of %v are alive", left, w.pids)
	}
}

// moved waits until the app has begun on another node. It fails the test if a
// process of the old instance was still alive then. Without cgroups, the app's
// daemon process is ignored.
func (g *guarded) moved(old []int, w *watched) (to string, took time.Duration) {
	g.T.Helper()
	begin := time.Now()
	// wait.For would look too rarely to see a short overlap.
	for deadline := begin.Add(wait.Patience); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		for _, n := range three[1:] {
			if len(g.pids(n)) == 0 {
				continue
			}
			took = time.Since(begin)
			for _, pid := range w.left() {
				if !slices.Contains(old, pid) || slices.Contains(g.killable(old), pid) {
					promise.Broken(g.T, "the app has begun on %s and process %d of the old one is alive:\n%s", n, pid, g.Read("pids"))
				}
			}
			return n, took
		}
	}
	g.T.Fatalf("the app did not move: %s", g.Read("pids"))
	return "", 0
}

// end stops all nodes at once, because the last node would otherwise lose its
// lease.
func (g *guarded) end() {
	g.T.Helper()
	wardens := map[string]*watched{}
	for n, p := range g.nodes {
		if alive(p.PID) {
			wardens[n] = watch(g.T, g.warden(n))
		} else {
			p.Wait() // the node's warden may still be running
		}
	}
	for n := range wardens {
		signal(g.T, syscall.SIGTERM, g.nodes[n].PID)
	}
	for n, w := range wardens {
		if code := g.nodes[n].Wait(); code != 0 {
			g.T.Errorf("%s ended with %d", n, code)
		}
		w.all(g.T)
	}
}

func signal(t *testing.T, sig syscall.Signal, pids ...int) {
	t.Helper()
	for _, pid := range pids {
		if err := syscall.Kill(pid, sig); err != nil {
			t.Fatalf("signal %v to %d: %v", sig, pid, err)
		}
	}
}

// pause sends SIGSTOP and waits until all threads have stopped. On a busy machine some threads run
// for a while after the signal.
func pause(t *testing.T, pids ...int) {
	t.Helper()
	signal(t, syscall.SIGSTOP, pids...)
	for _, pid := range pids {
		wait.For(t, fmt.Sprintf("process %d has stopped", pid), func() bool {
			threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
			return !slices.ContainsFunc(threads, func(file string) bool {
				stat, _ := os.ReadFile(file)
				return !strings.Contains(string(stat), ") T ")
			})
		})
	}
}

// TestWardenKillsAppOfKilledNode: after kill -9 of a node, all
// processes of the app must be gone before another node starts the app. The
// history must record the node's death.
func TestWardenKillsAppOfKilledNode(t *testing.T) {
	t.Parallel()
	g := newGuarded(t, rig.LongLease)
	old := g.runsOn("node1@lxw")
	warden := watch(t, g.warden("node1@lxw"))
	w := watch(t, old...)
	g.nodes["node1@lxw"].Kill()
	to, took := g.moved(old, w)
	t.Logf("kill -9 of the node to the first process on %s: %v", to, took)
	warden.all(t)
	g.certified("node1@lxw", g.clients[to])
	g.end()
}

// certified waits until the history records the node's death. Usually the
// warden records it. If the warden takes longer than one lease renewal period,
// another node does.
func (g *guarded) certified(node, client string) {
	g.T.Helper()
	wait.Seeing(g.T, "the history has a certificate", func() (string, bool) {
		r := g.Run("events", "--server", "tls://"+client, "--node", node)
		return r.Out + r.ErrOut, strings.Contains(r.Out, "certified")
	})
}

// TestPausedNodeAndItsAppAreKilled: a node is stopped with SIGSTOP. At its deadline the node
// and its app must be killed, before another node starts the app.
func TestPausedNodeAndItsAppAreKilled(t *testing.T) {
	t.Parallel()
	g := newGuarded(t, rig.ShortLease)
	old := g.runsOn("node1@lxw")
	w := watch(t, append(g.killable(old), g.nodes["node1@lxw"].PID)...)
	begin := time.Now()
	signal(t, syscall.SIGSTOP, g.nodes["node1@lxw"].PID)
	_, took := g.moved(old, w)
	t.Logf("SIGSTOP of the node to the start elsewhere: %v", took)
	if time.Since(begin) < time.Second {
		t.Errorf("the failover of a node that stands still took %v", took)
	}
	w.gone(t)
	g.nodes["node1@lxw"].Says("the lease of the node has ended: processor", "a signal or a debugger")
	g.end()
}

// A node replaces a killed or paused warden, and tells the new warden which
// apps are running. The app keeps running.
func TestKilledWardenIsReplaced(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	g := newGuarded(t, rig.LongLease)
	old := g.runsOn("node1@lxw")
	w := watch(t, old...)
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		first := g.warden("node1@lxw")
		gone := watch(t, first)
		signal(t, sig, first)
		if sig == syscall.SIGSTOP { // the node notices only when it sends the warden something
			gone.all(t)
		}
		wait.For(t, fmt.Sprint("another warden after ", sig), func() bool {
			second := wardenOf(g.nodes["node1@lxw"].PID)
			return second != 0 && second != first
		})
		if left := w.left(); len(left) != len(old) {
			t.Fatalf("after %v of the warden of the app's processes %v only %v are alive", sig, old, left)
		}
	}
	g.armed("node1@lxw")
	g.nodes["node1@lxw"].Kill() // the new warden must know the process group
	g.moved(old, w)
	g.end()
}

// armed waits until the node has sent its newest warden the list of running
// apps. The node then logs the warden's process ID.
func (g *guarded) armed(node string) {
	g.T.Helper()
	p := g.nodes[node]
	wait.For(g.T, "the new warden is ready", func() bool { return strings.Contains(p.Stderr(), fmt.Sprintf("pid=%d", wardenOf(p.PID))) })
}

// TestAppDiesIfNodeAndWardenBothFail: node and warden are both killed or both stopped. The whole
// app must be gone before another node starts it.
func TestAppDiesIfNodeAndWardenBothFail(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			g := newGuarded(t, rig.ShortLease)
			old := g.runsOn("node1@lxw")
			w := watch(t, g.killable(old)...)
			signal(t, sig, g.warden("node1@lxw"), g.nodes["node1@lxw"].PID)
			to, took := g.moved(old, w)
			w.gone(t)
			t.Logf("%v of both to the start on %s: %v", sig, to, took)
			_ = syscall.Kill(old[3], syscall.SIGKILL)
			g.end()
		})
	}
}

// TestAllAppProcessesDieWithNode: all processes of an app must die with their node, even if no
// warden and no other node is left on the host. They are killed by the spare process that waits for
// the node's next command. So the node must always replace a spare process that is used or lost.
func TestAllAppProcessesDieWithNode(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for name, kill := range map[string]func(g *guarded, node, warden int){
		"node and warden are killed": func(g *guarded, node, warden int) {
			signal(g.T, syscall.SIGKILL, warden, node)
		},
		"so is all of the node's process group": func(g *guarded, node, warden int) {
			signal(g.T, syscall.SIGKILL, warden, -node)
		},
		"the waiting process was killed before": func(g *guarded, node, warden int) {
			waiting := watch(g.T, g.waiting(node)...)
			signal(g.T, syscall.SIGKILL, waiting.pids...)
			waiting.all(g.T)
			g.waiting(node)
			signal(g.T, syscall.SIGKILL, warden, node)
		},
		"all had stood still": func(g *guarded, node, warden int) {
			pause(g.T, append(g.waiting(node), warden, node)...)
			signal(g.T, syscall.SIGKILL, warden, node)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newSingleNode(t)
			old := g.runsOn("node1@lxw")
			node, warden := g.nodes["node1@lxw"].PID, g.warden("node1@lxw")
			w := watch(t, g.killable(old)...)
			kill(g, node, warden)
			begin := time.Now()
			w.all(t)
			t.Logf("the tree was gone after %v", time.Since(begin))
			_ = syscall.Kill(old[3], syscall.SIGKILL)
		})
	}
}

// TestRestartedNodeKillsLeftoverProcesses: the node, its warden and its spare process are killed
// together. The kernel then kills the first process of the app. The node kills the rest when it
// starts again.
func TestRestartedNodeKillsLeftoverProcesses(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	g := newSingleNode(t)
	old := g.runsOn("node1@lxw")
	leader, others := watch(t, old[0]), watch(t, old[1:3]...)
	node, warden := g.nodes["node1@lxw"].PID, g.warden("node1@lxw")
	waiting := g.waiting(node)
	pause(t, warden, node)                                       // so that the node can't start another spare process
	signal(t, syscall.SIGKILL, append(waiting, warden, node)...) // kill the node last, because its death would wake the others
	leader.all(t)
	if left := others.left(); len(left) != 2 {
		t.Errorf("of the children %v only %v are alive: then the documentation can promise more", old[1:3], left)
	}
	<-g.nodes["node1@lxw"].Done
	g.boot("node1@lxw")
	others.all(t)
	_ = syscall.Kill(old[3], syscall.SIGKILL)
	g.end()
}

// newSingleNode makes a host with a single node. Its app is the tree script.
func newSingleNode(t *testing.T) *guarded {
	t.Helper()
	g := &guarded{host: newHost(t), nodes: map[string]*rig.Process{}}
	g.Write("tree.sh", tree)
	g.Write("pids", "")
	g.clients = g.Configure("three.yaml", oneNode+fmt.Sprintf("\napps: {myapp: {command: [sh, tree.sh], dir: %q, stop: {timeout: 200ms}}}", g.Dir), "node1@lxw")
	t.Cleanup(g.sweep)
	g.boot("node1@lxw")
	return g
}

// waiting returns the PIDs of the node's idle helpers.
func (g *guarded) waiting(node int) (pids []int) {
	g.T.Helper()
	wait.For(g.T, "two helpers wait", func() bool { pids = childrenOf(node, "regent-exec"); return len(pids) == 2 })
	return pids
}

// TestWardenKillsAppWithoutNetwork: a warden that can't reach the cluster must still kill the app.
// The other nodes wait for the end of the lease.
func TestWardenKillsAppWithoutNetwork(t *testing.T) {
	t.Parallel()
	g := newGuarded(t, rig.ShortLease)
	old := g.runsOn("node1@lxw")
	w := watch(t, g.killable(old)...)
	for _, n := range three[1:] {
		pause(t, g.nodes[n].PID) // these nodes run no app, so they are not killed when their leases end
	}
	g.nodes["node1@lxw"].Kill()
	w.all(t)
	for _, n := range three[1:] {
		signal(t, syscall.SIGCONT, g.nodes[n].PID)
	}
	g.moved(old, w)
	g.end()
}

// TestWardenModeDecidesWhetherAWardenStarts: "off" starts no warden, "require" starts one before the first app, and other
// values are errors.
func TestWardenModeDecidesWhetherAWardenStarts(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m, client := alone(t)
	for mode, wanted := range map[string]bool{"off": false, "require": true} {
		p := m.beginNode1("--warden", mode, "--start", "myapp")
		m.Until("myapp runs", client, runsWhere("node1@lxw", ""))
		if got := wardenOf(p.PID) != 0; got != wanted {
			t.Errorf("with --warden %s there is one: %t", mode, got)
		}
		if code := p.Terminate(); code != 0 {
			t.Errorf("ended with %d", code)
		}
	}
	m.Fails(2, []string{"--warden: unknown mode"}, "node", "--sname", "node1@lxw", "--config", "one.yaml", "--warden", "perhaps")
}
