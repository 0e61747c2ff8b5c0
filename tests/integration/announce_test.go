//go:build linux

package integration

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

const announcedToken = "swordfish17"

// newAnnounced runs myapp on node1. Its command announce writes the node's name into the file "clients". It waits while
// the file "hold" is not empty, and fails if the file "fail" has the node's name.
func newAnnounced(t *testing.T) *cleaned {
	c := &cleaned{guarded: &guarded{host: newHost(t), nodes: map[string]*rig.Process{}}}
	c.Write("app.sh", `echo $$ >$REGENT_APP.pid; echo "start ${REGENT_NODE%@*}" >>did; exec lone`)
	c.Write("point.sh", `echo $$ >point.pid
while [ -s hold ]; do sleep 0.02; done
if grep -q $REGENT_NODE fail; then echo asking >&2; echo "401 for $1 in $ZONE" >&2; exit 22; fi
echo $REGENT_NODE >clients`)
	for _, name := range []string{"did", "hold", "fail", "clients"} {
		c.Write(name, "")
	}
	c.clients = c.Configure("three.yaml", `lease: 70s
servers: [node1@lxw]
sync: {mandatory: [node1@lxw, node2@lxw], timeout: 60s}
apps:
  myapp:
    command: [sh, app.sh]
    env: {ZONE: north}
    announce: {command: [sh, point.sh, `+announcedToken+`], every: 1s}
    nodes: [node1@lxw, node2@lxw]
`, "node1@lxw", "node2@lxw")
	c.client = c.clients["node1@lxw"]
	c.boot("node1@lxw")
	c.boot("node2@lxw")
	c.did("start node1")
	c.checkSays(0, "all is well")
	return c
}

func (c *cleaned) checkSays(code int, text string) {
	c.T.Helper()
	wait.Seeing(c.T, fmt.Sprintf("the check exits with %d, and says %q", code, text), func() (string, bool) {
		r := c.Run("status", "--check")
		if strings.Contains(r.Out+r.ErrOut, announcedToken) {
			c.T.Fatalf("the status has the token: %+v", r)
		}
		return r.Out + r.ErrOut, r.Code == code && strings.Contains(r.Out, text)
	})
}

func (c *cleaned) clientsGoTo(node string) {
	c.T.Helper()
	wait.For(c.T, "the clients go to "+node, func() bool { return c.Read("clients") == node+"\n" })
}

func TestAnnounceIsAWantedState(t *testing.T) {
	t.Parallel()
	c := newAnnounced(t)
	c.clientsGoTo("node1@lxw")
	c.Write("clients", "elsewhere")
	c.clientsGoTo("node1@lxw")

	const why = "last lines of announce: 401 for (hidden) in north"
	c.Write("fail", "node1@lxw")
	c.checkSays(1, why)
	c.awaitEvent(c.client, "announce_failed", "exit status 22")
	c.Fails(1, []string{"announce fails"}, "rehearse", "myapp", "--yes")
	c.crash() // the clients still come here
	c.did("start node1")
	doc := c.Until("the command fails again", c.client, func(d status.Document) bool { return d.Apps[0].Restarts == 1 && d.Apps[0].AnnounceError != "" })
	if state := doc.Apps[0].Announce; state != policy.AnnounceDone {
		t.Errorf("after a restart, the state is %q", state)
	}

	if events := c.Must("events", "--last", "100"); strings.Count(events, "announce_failed") != 1 {
		t.Errorf("one outage has given these events:\n%s", events)
	}

	c.Write("fail", "node2@lxw")
	takeover := c.Begin("takeover", "myapp", "--to", "node2@lxw")
	c.did("start node2")
	c.checkSays(2, why)
	c.crash()
	c.did("start node2")
	c.checkSays(2, why)
	if takeover.Ended() {
		t.Errorf("the takeover has not waited: %v", takeover)
	}
	c.Write("fail", "")
	takeover.Exits(0)
	if got := c.Read("clients"); got == "node1@lxw\n" {
		t.Error("after the takeover, the clients go to the old owner")
	}

	c.Write("hold", "yes")
	var pid int
	wait.For(t, "the command hangs", func() bool {
		_, err := fmt.Sscan(c.Read("point.pid"), &pid)
		return err == nil && syscall.Kill(pid, 0) == nil
	})
	c.Must("stop", "myapp")
	wait.For(t, "the command has ended with the app", func() bool {
		_, _ = fmt.Sscan(c.Read("point.pid"), &pid) // it may have run once more
		return syscall.Kill(pid, 0) != nil
	})
	if got := c.Read("did"); got != c.seen {
		t.Errorf("the app has started so:\n%s", got)
	}
}

func TestARehearsalWaitsForAnnounce(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := newAnnounced(t)
	c.Write("fail", "node2@lxw")
	c.Write("clients", "")
	r := c.Run("rehearse", "myapp", "--yes")
	if r.Code != 1 || !strings.Contains(r.Out, "failed") || !strings.Contains(r.ErrOut, "401 for (hidden)") {
		t.Errorf("got %+v", r)
	}
	c.did("start node2", "start node1")
	c.clientsGoTo("node1@lxw")

	c.Write("fail", "")
	c.Must("rehearse", "myapp", "--yes")
	c.did("start node2", "start node1")
	c.checkSays(0, "all is well")
}

func TestAnAppOfAnnounceAlone(t *testing.T) {
	t.Parallel()
	c := &cleaned{guarded: &guarded{host: newHost(t), nodes: map[string]*rig.Process{}}}
	c.Write("clients", "")
	c.clients = c.Configure("three.yaml", `lease: 70s
servers: [node1@lxw]
sync: {mandatory: [node1@lxw, node2@lxw], timeout: 60s}
apps:
  myapp:
    announce: [sh, -c, "echo $REGENT_NODE >clients"]
    eligible: {exec: [sh, -c, "! grep -qs $REGENT_NODE fail"], interval: 100ms}
    nodes: [node1@lxw, node2@lxw]
`, "node1@lxw", "node2@lxw")
	c.client = c.clients["node1@lxw"]
	c.boot("node1@lxw")
	c.boot("node2@lxw")
	c.clientsGoTo("node1@lxw")
	c.checkSays(0, "all is well")
	c.Write("fail", "node1@lxw")
	c.clientsGoTo("node2@lxw")
}
