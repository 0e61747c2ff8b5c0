//go:build linux

package integration

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// cleaned is a cluster whose apps and cleanups write what they do into the file "did". A cleanup waits
// while the file "hold" is not empty. It fails if the file "fail" is not empty.
type cleaned struct {
	*guarded
	client string // the client address of node1
	seen   string // the part of "did" that the test has checked
}

const (
	cleanedApp = "{command: [sh, app.sh], cleanup: {command: [sh, cleanup.sh], timeout: 60s}"
	onNode1    = "lease: 140s\ndistributed: [{app: myapp, nodes: [node1@lxw]}]\n"
)

func newCleaned(t *testing.T, yaml string, nodes ...string) *cleaned {
	t.Helper()
	c := &cleaned{guarded: &guarded{host: newHost(t), nodes: map[string]*rig.Process{}}}
	c.Write("app.sh", `echo $$ >$REGENT_APP.pid; echo "start $REGENT_APP ${REGENT_NODE%@*}" >>did; exec lone`)
	c.Write("cleanup.sh", `[ -s hold ] && echo held >>did
while [ -s hold ]; do sleep 0.02; done
[ -s fail ] && { printf 'device\033 is busy\n' >&2; exit 3; }
echo "all is tidy"
echo "clean $REGENT_APP ${REGENT_NODE%@*}" >>did`)
	c.Write("did", "")
	c.clients = c.Configure("three.yaml", yaml, nodes...)
	c.client = c.clients["node1@lxw"]
	for _, n := range nodes {
		c.boot(n)
	}
	return c
}

// did waits for the next lines of the file "did".
func (c *cleaned) did(lines ...string) {
	c.T.Helper()
	c.seen += strings.Join(lines, "\n") + "\n"
	var got string
	if wait.Within(wait.Patience, func() bool { got = c.Read("did"); return len(got) >= len(c.seen) }); !strings.HasPrefix(got, c.seen) {
		c.T.Fatalf("got\n%swant\n%s", got, c.seen)
	}
}

func (c *cleaned) crash() {
	var pid int
	if _, err := fmt.Sscan(c.Read("myapp.pid"), &pid); err != nil {
		c.T.Fatal(err)
	}
	_ = syscall.Kill(pid, syscall.SIGKILL)
}

// killWith kills the named helper processes of node1, and then node1. The node can't replace the helpers
// in between.
func (c *cleaned) killWith(helpers ...string) {
	p := c.nodes["node1@lxw"]
	_ = p.Cmd.Process.Signal(syscall.SIGSTOP)
	for _, name := range helpers {
		for _, pid := range childrenOf(p.PID, name) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	p.Kill()
}

func (c *cleaned) blocked(why string) {
	c.T.Helper()
	c.Until("blocked: "+why, c.client, func(d manager.ClusterStatus) bool {
		return slices.ContainsFunc(d.Apps, func(a status.App) bool {
			return a.State == status.AppBlocked && strings.Contains(a.Error, why) && strings.Contains(a.Error, "regent reset myapp")
		})
	})
}

func TestCleanupRunsHoweverTheAppEnds(t *testing.T) {
	t.Parallel()
	const start, clean = "start myapp node1", "clean myapp node1"
	c := newCleaned(t, onNode1+"apps: {myapp: "+cleanedApp+"}}", "node1@lxw")
	c.did(start)
	c.crash()
	c.did(clean, start)
	wait.For(t, "the app's log has the output", func() bool { return strings.Contains(c.prints("logs", "myapp"), "all is tidy") })

	c.killWith("regent-warden") // only regent-exec survives
	c.did(clean)
	c.boot("node1@lxw")
	c.did(start)

	c.killWith("regent-warden", "regent-exec") // as in a power failure
	c.boot("node1@lxw")
	c.did(clean, start)

	c.nodes["node1@lxw"].Terminate()
	c.did(clean)
}

// node2 is on the same host, so it could prove the death of node1 itself.
func TestFailoverWaitsForCleanup(t *testing.T) {
	t.Parallel()
	c := newCleaned(t, "lease: 70s\nservers: [node2@lxw]\nsync: {mandatory: [node1@lxw, node2@lxw], timeout: 60s}\n"+
		"distributed: [{app: myapp, nodes: [node1@lxw, node2@lxw]}]\napps: {myapp: "+cleanedApp+"}}", "node2@lxw", "node1@lxw")
	c.did("start myapp node1")
	c.killWith("regent-exec") // only the warden survives
	c.did("clean myapp node1", "start myapp node2")
	c.boot("node1@lxw")
	c.did("clean myapp node2", "start myapp node1")

	c.Write("hold", "yes")
	c.crash()
	c.did("held")
	c.killWith("regent-warden") // the cleanup continues, and does not run twice
	c.awaitEvent(c.clients["node2@lxw"], "node_suspect", "node1@lxw")
	c.Until("node2 waits", c.clients["node2@lxw"], func(d manager.ClusterStatus) bool { return d.Apps[0].Cause == status.CauseProof })
	c.Write("hold", "")
	c.did("clean myapp node1", "start myapp node2")
	c.nodes["node2@lxw"].Terminate()
}

func TestFailedCleanupNeedsReset(t *testing.T) {
	t.Parallel()
	const why = "ended with status 3"
	c := newCleaned(t, onNode1+"apps: {myapp: "+cleanedApp+"}}", "node1@lxw")
	c.did("start myapp node1")
	c.Write("fail", "yes")
	c.crash()
	c.blocked(why)
	c.awaitEvent(c.client, "cleanup_failed", why)
	c.Fails(1, []string{why, "last lines of its cleanup: device is busy"}, "reset", "myapp")

	c.nodes["node1@lxw"].Terminate()
	c.Write("fail", "")
	c.boot("node1@lxw")
	c.blocked(why)
	c.Fails(0, nil, "reset", "myapp")
	c.did("clean myapp node1", "start myapp node1")
	c.nodes["node1@lxw"].Terminate()
}

func TestCleanupWithEndlessOutputTimesOut(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := newCleaned(t, `apps: {myapp: {command: [sh, app.sh], cleanup: {command: ["yes"], timeout: 100ms}}}`, "node1@lxw")
	c.did("start myapp node1")
	c.crash()
	c.blocked("timed out after 100ms")
	c.nodes["node1@lxw"].Terminate()
}

func TestGroupCleansUpInReverseOrder(t *testing.T) {
	t.Parallel()
	const app = cleanedApp + ", stop: {timeout: 200ms}"
	ready := `, ready: {exec: [sh, -c, "tail -1 did | grep start"]}`
	c := newCleaned(t, onNode1+"apps: {myapp: "+app+ready+"}, web: "+app+", with: [myapp]}}", "node1@lxw")
	c.did("start myapp node1", "start web node1")
	c.crash()
	c.did("clean web node1", "clean myapp node1", "start myapp node1", "start web node1")
	c.Write("fail", "yes")
	c.Fails(1, []string{"device is busy"}, "stop", "myapp", "--all")
	c.Write("fail", "")
	c.Fails(0, nil, "reset", "web")
	c.did("clean web node1", "clean myapp node1")
	c.Fails(0, nil, "start", "myapp", "--all")
	c.did("start myapp node1", "start web node1")
	c.killWith()
	c.did("clean web node1", "clean myapp node1")
	c.boot("node1@lxw") // without a store, the old warden would outlive the test by minutes
	c.did("start myapp node1", "start web node1")
	c.nodes["node1@lxw"].Terminate()
}

func TestCleanupOfAppInGo(t *testing.T) {
	t.Parallel()
	file := t.TempDir() + "/cleaned"
	c := configuredCluster(t, onNode1+fmt.Sprintf("apps: {myapp: {cleanup: {command: [touch, %q], timeout: 60s}}}\n", file))
	c.Boot("node1")
	c.StartOn("myapp", "node1")
	c.Halt("node1")
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}

func TestCleanupRemovesAddressAndMount(t *testing.T) {
	t.Parallel()
	isolated := []string{"--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec"}
	if out, err := exec.Command("unshare", append(isolated, "ip link set lo up")...).CombinedOutput(); err != nil {
		t.Skipf("needs root, unshare and ip: %v: %s", err, out)
	}
	m := newHost(t)
	m.Configure("one.yaml", onNode1+`apps:
  myapp:
    command: [sh, -c, "ip addr add 10.0.0.9/24 dev lo && mount -t tmpfs none disk && cd disk && touch used && exec sleep 1000"]
    cleanup: {command: [sh, -c, "ip addr flush dev lo to 10.0.0.9/32 && umount disk"], timeout: 60s}
`, "node1@lxw")
	r := rig.Run(t, m.Command("unshare", append(isolated, `ip link set lo up; mkdir disk
"$0" node --sname node1@lxw --config one.yaml --start myapp --warden off &
until [ -e disk/used ]; do sleep 0.02; done
kill -9 $!
while grep -qF "$(pwd -P)/disk" /proc/mounts; do sleep 0.02; done # a look into the disk would make umount fail
ip addr`, m.Program)...))
	if r.Code != 0 || strings.Contains(r.Out, "10.0.0.9") {
		t.Errorf("%+v", r)
	}
}
