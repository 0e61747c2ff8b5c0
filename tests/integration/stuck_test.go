//go:build linux

package integration

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// watchedNode is one node with a distributed app and a local app. Its watchdog is the file "dog".
// tests/vm has a real watchdog.
type watchedNode struct {
	*host
	node *rig.Process
	addr string
}

func newWatchedNode(t *testing.T) *watchedNode {
	t.Helper()
	w := &watchedNode{host: newHost(t)}
	for _, name := range []string{"dog", "myapp", "side"} {
		w.Write(name, "")
	}
	app := `{command: [sh, -c, 'echo $$ >>$REGENT_APP; exec sleep 1000'], stop: {timeout: 10ms}}`
	w.addr = w.Configure("one.yaml", fmt.Sprintf(`lease: 30s
watchdog: dog
distributed: [{app: myapp, nodes: [node1@lxw]}]
apps: {myapp: %s, side: %[1]s}`, app), "node1@lxw")["node1@lxw"]
	w.node = w.beginNode1("--start", "myapp", "--start", "side")
	wait.For(t, "both apps run, and the watchdog is fed", func() bool { return w.Read("myapp") != "" && w.Read("side") != "" && w.Read("dog") != "" })
	return w
}

func (w *watchedNode) turnedOff() bool { return strings.HasSuffix(w.Read("dog"), "V") }

// freeze makes the process of an app survive SIGKILL. Only the freezer of cgroups version 1 does that.
func (w *watchedNode) freeze(app string) (pid string, thaw func()) {
	t := w.T
	dir, err := os.MkdirTemp("/sys/fs/cgroup/freezer", "regent-test-")
	if err != nil {
		t.Skipf("SKIPPED: needs cgroups of version 1: %v", err)
	}
	pid = strings.TrimSpace(w.Read(app))
	thaw = sync.OnceFunc(func() {
		number, _ := strconv.Atoi(pid)
		_ = syscall.Kill(number, syscall.SIGKILL) // in case the test has failed early
		w.Write(dir+"/freezer.state", "THAWED")
		wait.For(t, "the freezer is removed", func() bool { return os.Remove(dir) == nil })
	})
	t.Cleanup(thaw)
	w.Write(dir+"/cgroup.procs", pid)
	w.Write(dir+"/freezer.state", "FROZEN")
	wait.For(t, "the app is frozen", func() bool { return w.Read(dir+"/freezer.state") == "FROZEN\n" })
	return pid, thaw
}

func TestStuckProcessBlocksItsApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWatchedNode(t)
	pid, thaw := w.freeze("myapp")
	stop := w.Begin("stop", "myapp", "--all")
	w.Until("only myapp is blocked", w.addr, func(d manager.ClusterStatus) bool {
		return d.Apps[0].State == status.AppBlocked && d.Apps[1].State == status.AppRunning
	})
	sentence := "process " + pid + " on node1@lxw is stuck"
	for _, out := range []string{w.prints("status"), w.prints("why", "myapp")} {
		if t.Log(out); !strings.Contains(out, sentence) {
			t.Errorf("the output lacks %q", sentence)
		}
	}
	w.awaitEvent(w.addr, "app_stopping", sentence)
	w.node.Says("survives SIGKILL", "pid="+pid)
	fed := w.Read("dog")
	wait.For(t, "the watchdog is still fed", func() bool { return strings.HasPrefix(w.Read("dog"), fed+".") })
	thaw()
	if code := stop.Wait(); code != 0 {
		t.Errorf("stop: %+v", stop.Result())
	}
	w.prints("verify")
	if code := w.node.Terminate(); code != 0 || !w.turnedOff() {
		t.Errorf("exit code %d, the watchdog got %q", code, w.Read("dog"))
	}
}

func TestWatchdogStaysOnWhileAProcessIsStuck(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWatchedNode(t)
	w.freeze("side") // a stuck local app must not reset the machine
	_, thaw := w.freeze("myapp")
	_ = w.node.Cmd.Process.Kill()
	wait.For(t, "the node is dead", func() bool { return !alive(w.node.PID) })
	w.Fails(2, []string{"survives SIGKILL", "Reboot"}, "node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", "data")
	if strings.Contains(w.Read("dog"), "V") {
		t.Fatal("the watchdog was turned off")
	}
	thaw()
	wait.For(t, "the watchdog is turned off", w.turnedOff)
	before := w.Read("dog")
	w.beginNode1()
	wait.For(t, "the node boots beside the stuck local app", func() bool { return strings.Contains(strings.TrimPrefix(w.Read("dog"), before), ".") })
}

func TestUnusableWatchdogIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ device, warden, says string }{
		{"missing", "auto", "modprobe softdog"},
		{"/dev/null", "auto", "not a watchdog"},
		{"cookie", "auto", "not a watchdog"},
		{"missing", "off", "--warden off"},
	} {
		m := newHost(t)
		m.Configure("one.yaml", "servers: [node1@lxw]\nwatchdog: "+c.device, "node1@lxw")
		m.Fails(2, []string{c.says}, "node", "--sname", "node1@lxw", "--config", "one.yaml", "--warden", c.warden)
	}
}

func TestNodeBootsWhileACleanupWaitsForAStuckProcess(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := newCleaned(t, onNode1+"apps: {myapp: "+cleanedApp+"}}", "node1@lxw")
	c.did("start myapp node1")
	pid, thaw := (&watchedNode{host: c.host}).freeze("myapp.pid")
	c.killWith("regent-warden", "regent-exec")
	c.boot("node1@lxw")
	c.Until("the node names the process", c.client, func(d manager.ClusterStatus) bool {
		return len(d.Apps) > 0 && strings.Contains(d.Apps[0].Error, "process "+pid+" is left")
	})
	if got := c.Read("did"); got != c.seen {
		t.Fatalf("beside the stuck process: %q", got)
	}
	thaw()
	c.did("clean myapp node1")
	c.prints("reset", "myapp")
	c.did("clean myapp node1", "start myapp node1")
}
