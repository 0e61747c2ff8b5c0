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

	"github.com/regent/regent/manager/run/samehost"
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
	nodes   map[string]*process
}

// defaultLease is for tests that wait for the end of a lease.
const defaultLease = ""

func newGuarded(t *testing.T, lease string) *guarded {
	t.Helper()
	g := &guarded{host: newHost(t), nodes: map[string]*process{}}
	g.write("tree.sh", tree)
	g.write("pids", "")
	one := strings.ReplaceAll(threeOnes, "timeout: 2s", "timeout: 0s")
	g.clients = g.configure("three.yaml", lease+one+fmt.Sprintf("\napps: {myapp: {command: [sh, tree.sh], dir: %q, stop: {timeout: 200ms}}}", g.dir), three...)
	for _, n := range three {
		g.boot(n)
	}
	t.Cleanup(g.sweep)
	g.runsOn("node1@lxw")
	g.ready(g.clients, "myapp")
	return g
}

func (g *guarded) boot(name string, more ...string) {
	g.t.Helper()
	g.nodes[name] = g.begin(append([]string{"node", "--sname", name, "--config", "three.yaml", "--data", "data-" + name, "--start", "myapp"}, more...)...)
}

// runsOn waits until all processes of the app run on a node, and returns them.
func (g *guarded) runsOn(node string) []int {
	g.t.Helper()
	for deadline := time.Now().Add(runMax); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if pids := g.pids(node); len(pids) == len(roles) {
			return pids
		}
	}
	g.t.Fatalf("the app did not start on %s: %s", node, g.read("pids"))
	return nil
}

// roles names the processes of the tree script. The last one leaves the process group.
var roles = []string{"leader", "child", "orphan", "daemon"}

// pids returns the processes of the app on a node, in the same order as the
// roles slice.
func (g *guarded) pids(node string) (pids []int) {
	text := g.read("pids")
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
		p.kill()
	}
	for _, n := range three {
		for _, pid := range g.pids(n) {
			if g.cgroups() && alive(pid) {
				g.t.Errorf("process %d of %s has outlived the test", pid, n)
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
		if strings.Contains(p.errOut.String(), "no cgroups to put apps in") {
			return false
		}
	}
	return true
}

// warden returns the warden of a node, which is its child process.
func (g *guarded) warden(node string) int {
	g.t.Helper()
	for deadline := time.Now().Add(runMax); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if pid := wardenOf(g.nodes[node].cmd.Process.Pid); pid != 0 {
			return pid
		}
	}
	g.t.Fatalf("%s has no warden", node)
	return 0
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
func (w *watched) all(t *testing.T, limit time.Duration) {
	t.Helper()
	for deadline := time.Now().Add(limit); len(w.left()) > 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("after %v processes %v of %v are alive", limit, w.left(), w.pids)
		}
	}
}

// moved waits until the app has begun on another node. It fails the test if a
// process of the old instance was still alive then. Without cgroups, the app's
// daemon process is ignored.
func (g *guarded) moved(old []int, w *watched) (to string, took time.Duration) {
	g.t.Helper()
	begin := time.Now()
	for deadline := begin.Add(runMax); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		for _, n := range three[1:] {
			if len(g.pids(n)) == 0 {
				continue
			}
			took = time.Since(begin)
			for _, pid := range w.left() {
				if pid != old[3] || g.cgroups() {
					g.t.Errorf("the app has begun on %s and process %d of the old one is alive:\n%s", n, pid, g.read("pids"))
				}
			}
			return n, took
		}
	}
	g.t.Fatalf("the app did not move: %s", g.read("pids"))
	return "", 0
}

// end stops all nodes at once, because the last node would otherwise lose its
// lease.
func (g *guarded) end() {
	g.t.Helper()
	wardens := map[string]*watched{}
	for n, p := range g.nodes {
		if alive(p.cmd.Process.Pid) {
			wardens[n] = watch(g.t, g.warden(n))
		} else {
			p.end() // the node's warden may still be running
		}
	}
	for n := range wardens {
		signal(g.t, syscall.SIGTERM, g.nodes[n].cmd.Process.Pid)
	}
	for n, w := range wardens {
		if code := g.nodes[n].end(); code != 0 {
			g.t.Errorf("%s ended with %d", n, code)
		}
		w.all(g.t, 2*time.Second)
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
		within(t, fmt.Sprintf("process %d has stopped", pid), func() bool {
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
	g := newGuarded(t, longLease)
	if !g.cgroups() {
		t.Log("SKIPPED in part: no cgroup of version 2 is writable, so daemons are not ended")
	}
	old := g.runsOn("node1@lxw")
	warden := watch(t, g.warden("node1@lxw"))
	w := watch(t, old...)
	g.nodes["node1@lxw"].kill()
	to, took := g.moved(old, w)
	t.Logf("kill -9 of the node to the first process on %s: %v", to, took)
	warden.all(t, runMax)
	g.certified("node1@lxw", g.clients[to])
	g.end()
}

// certified waits until the history records the node's death. Usually the
// warden records it. If the warden takes longer than one lease renewal period,
// another node does.
func (g *guarded) certified(node, client string) {
	g.t.Helper()
	var r result
	for deadline := time.Now().Add(runMax); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		r = g.host.run("events", "--server", "tls://"+client, "--node", node)
		if strings.Contains(r.out, "certified") {
			g.t.Logf("certified by its warden: %t", strings.Contains(r.out, "its warden killed"))
			return
		}
	}
	g.t.Errorf("no certificate in the history:\n%s%s", r.out, r.errOut)
}

// TestPausedNodeAndItsAppAreKilled: a node is stopped with SIGSTOP. At its deadline the node
// and its app must be killed, before another node starts the app.
func TestPausedNodeAndItsAppAreKilled(t *testing.T) {
	t.Parallel()
	g := newGuarded(t, defaultLease)
	old := g.runsOn("node1@lxw")
	w := watch(t, append(old, g.nodes["node1@lxw"].cmd.Process.Pid)...)
	begin := time.Now()
	signal(t, syscall.SIGSTOP, g.nodes["node1@lxw"].cmd.Process.Pid)
	_, took := g.moved(old, w)
	t.Logf("SIGSTOP of the node to the start elsewhere: %v", took)
	if took < time.Second || time.Since(begin) > 5*time.Second {
		t.Errorf("the failover of a node that stands still took %v", took)
	}
	w.all(t, 0)
	g.nodes["node1@lxw"].says("the lease of the node has ended")
	g.end()
}

// A node replaces a killed or paused warden, and tells the new warden which
// apps are running. The app keeps running.
func TestKilledWardenIsReplaced(t *testing.T) {
	t.Parallel()
	g := newGuarded(t, longLease)
	old := g.runsOn("node1@lxw")
	w := watch(t, old...)
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		first := g.warden("node1@lxw")
		gone := watch(t, first)
		signal(t, sig, first)
		if sig == syscall.SIGSTOP { // the node notices only when it sends the warden something
			gone.all(t, runMax)
		}
		for deadline := time.Now().Add(runMax); ; time.Sleep(5 * time.Millisecond) {
			if second := wardenOf(g.nodes["node1@lxw"].cmd.Process.Pid); second != 0 && second != first {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("no other warden after %v", sig)
			}
		}
		if left := w.left(); len(left) != len(old) {
			t.Fatalf("after %v of the warden of the app's processes %v only %v are alive", sig, old, left)
		}
	}
	g.armed("node1@lxw")
	g.nodes["node1@lxw"].kill() // the new warden must know the process group
	g.moved(old, w)
	g.end()
}

// armed waits until the node has sent its newest warden the list of running
// apps. The node then logs the warden's process ID.
func (g *guarded) armed(node string) {
	g.t.Helper()
	for deadline := time.Now().Add(runMax); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		log := g.nodes[node].errOut.String()
		if strings.Contains(log, fmt.Sprintf("pid=%d", wardenOf(g.nodes[node].cmd.Process.Pid))) {
			return
		}
	}
	g.t.Fatal("the new warden is not ready")
}

// TestAppDiesIfNodeAndWardenBothFail: node and warden are both killed or both stopped. The whole
// app must be gone before another node starts it.
func TestAppDiesIfNodeAndWardenBothFail(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			g := newGuarded(t, defaultLease)
			old := g.runsOn("node1@lxw")
			w := watch(t, old...)
			if !g.cgroups() {
				w = watch(t, old[:3]...) // skip the daemon, which regent can't find without cgroups
			}
			signal(t, sig, g.warden("node1@lxw"), g.nodes["node1@lxw"].cmd.Process.Pid)
			to, took := g.moved(old, w)
			w.all(t, 0)
			t.Logf("%v of both to the start on %s: %v", sig, to, took)
			_ = syscall.Kill(old[3], syscall.SIGKILL)
			g.end()
		})
	}
}

// treeMax is how long the processes of an app may outlive their node.
const treeMax = time.Second

// TestAllAppProcessesDieWithNode: all processes of an app must die with their node, even if no
// warden and no other node is left on the host. They are killed by the spare process that waits for
// the node's next command. So the node must always replace a spare process that is used or lost.
func TestAllAppProcessesDieWithNode(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]func(g *guarded, node, warden int){
		"node and warden are killed": func(g *guarded, node, warden int) {
			signal(g.t, syscall.SIGKILL, warden, node)
		},
		"so is all of the node's process group": func(g *guarded, node, warden int) {
			signal(g.t, syscall.SIGKILL, warden, -node)
		},
		"the waiting process was killed before": func(g *guarded, node, warden int) {
			waiting := watch(g.t, g.waiting(node)...)
			signal(g.t, syscall.SIGKILL, waiting.pids...)
			waiting.all(g.t, runMax)
			g.waiting(node)
			signal(g.t, syscall.SIGKILL, warden, node)
		},
		"all had stood still": func(g *guarded, node, warden int) {
			pause(g.t, append(g.waiting(node), warden, node)...)
			signal(g.t, syscall.SIGKILL, warden, node)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newSingleNode(t)
			old := g.runsOn("node1@lxw")
			node, warden := g.nodes["node1@lxw"].cmd.Process.Pid, g.warden("node1@lxw")
			w := watch(t, old...)
			if !g.cgroups() {
				w = watch(t, old[:3]...) // skip the daemon, which regent can't find without cgroups
			}
			kill(g, node, warden)
			begin := time.Now()
			w.all(t, treeMax)
			t.Logf("the tree was gone after %v", time.Since(begin))
			_ = syscall.Kill(old[3], syscall.SIGKILL)
		})
	}
}

// TestRestartedNodeKillsLeftoverProcesses: the node, its warden and its spare process are killed
// together. The kernel then kills the first process of the app. The node kills the rest when it
// starts again.
func TestRestartedNodeKillsLeftoverProcesses(t *testing.T) {
	t.Parallel()
	g := newSingleNode(t)
	old := g.runsOn("node1@lxw")
	leader, others := watch(t, old[0]), watch(t, old[1:3]...)
	node, warden := g.nodes["node1@lxw"].cmd.Process.Pid, g.warden("node1@lxw")
	waiting := g.waiting(node)
	pause(t, warden, node)                                       // so that the node can't start another spare process
	signal(t, syscall.SIGKILL, append(waiting, warden, node)...) // kill the node last, because its death would wake the others
	leader.all(t, treeMax)
	if left := others.left(); len(left) != 2 {
		t.Errorf("of the children %v only %v are alive: then the documentation can promise more", old[1:3], left)
	}
	<-g.nodes["node1@lxw"].done
	g.boot("node1@lxw")
	others.all(t, runMax)
	_ = syscall.Kill(old[3], syscall.SIGKILL)
	g.end()
}

// newSingleNode makes a host with a single node. Its app is the tree script.
func newSingleNode(t *testing.T) *guarded {
	t.Helper()
	g := &guarded{host: newHost(t), nodes: map[string]*process{}}
	g.write("tree.sh", tree)
	g.write("pids", "")
	g.clients = g.configure("three.yaml", longLease+oneNode+fmt.Sprintf("\napps: {myapp: {command: [sh, tree.sh], dir: %q, stop: {timeout: 200ms}}}", g.dir), "node1@lxw")
	t.Cleanup(g.sweep)
	g.boot("node1@lxw")
	return g
}

// waiting returns the PIDs of the node's idle helpers.
func (g *guarded) waiting(node int) []int {
	g.t.Helper()
	for deadline := time.Now().Add(runMax); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if pids := childrenOf(node, "regent-exec"); len(pids) == 2 {
			return pids
		}
	}
	g.t.Fatal("the two helpers don't wait")
	return nil
}

// TestWardenKillsAppWithoutNetwork: a warden that can't reach the cluster must still kill the app.
// The other nodes wait for the end of the lease.
func TestWardenKillsAppWithoutNetwork(t *testing.T) {
	t.Parallel()
	g := newGuarded(t, defaultLease)
	old := g.runsOn("node1@lxw")
	w := watch(t, old...)
	if !g.cgroups() {
		w = watch(t, old[:3]...) // skip the daemon, which regent can't find without cgroups
	}
	for _, n := range three[1:] {
		pause(t, g.nodes[n].cmd.Process.Pid) // these nodes run no app, so they are not killed when their leases end
	}
	g.nodes["node1@lxw"].kill()
	w.all(t, treeMax)
	for _, n := range three[1:] {
		signal(t, syscall.SIGCONT, g.nodes[n].cmd.Process.Pid)
	}
	g.moved(old, w)
	g.end()
}

// TestWardenModeDecidesWhetherAWardenStarts: "off" starts no warden, "require" starts one before the first app, and other
// values are errors.
func TestWardenModeDecidesWhetherAWardenStarts(t *testing.T) {
	t.Parallel()
	m, client := alone(t)
	for mode, wanted := range map[string]bool{"off": false, "require": true} {
		p := m.beginNode1("--warden", mode, "--start", "myapp")
		m.until("myapp runs", client, runsWhere("node1@lxw", ""))
		if got := wardenOf(p.cmd.Process.Pid) != 0; got != wanted {
			t.Errorf("with --warden %s there is one: %t", mode, got)
		}
		if code := p.terminate(); code != 0 {
			t.Errorf("ended with %d", code)
		}
	}
	m.fails(2, []string{"--warden: unknown mode"}, "node", "--sname", "node1@lxw", "--config", "one.yaml", "--warden", "perhaps")
}
