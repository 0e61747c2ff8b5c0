//go:build linux

package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/wait"
)

const onTwoNodes = "lease: 70s\nservers: [node2@lxw]\nsync: {mandatory: [node1@lxw, node2@lxw], timeout: 60s}\n" +
	"distributed: [{app: myapp, nodes: [node1@lxw, node2@lxw]}]\n"

func TestEligibleMovesTheAppOnlyToANodeThatPasses(t *testing.T) {
	t.Parallel()
	const check = `{exec: [sh, -c, 'if [ -e "hang" ]; then echo $$ >hung; exec sleep 1000; fi; ! cat "unfit-$REGENT_NODE"'], interval: 100ms, timeout: 10m}`
	c := newCleaned(t, onTwoNodes+"apps: {myapp: {command: [sh, app.sh], eligible: "+check+"}}", "node2@lxw", "node1@lxw")
	client := c.clients["node2@lxw"]
	standby := func(want status.Standing) {
		c.Until("node2 is "+string(want), client, func(d manager.ClusterStatus) bool {
			return len(d.Apps) > 0 && d.Apps[0].State == status.AppRunning && d.Apps[0].Candidates[1].Standing == want
		})
	}
	standby(status.StandingPriority)
	c.seen = c.Read("did") // on a busy machine, node2 may have run the app first
	c.Write("unfit-node2@lxw", "stale replica")
	standby(status.StandingIneligible)
	c.Fails(1, []string{"stale replica"}, "takeover", "myapp", "--to", "node2@lxw")
	c.Write("unfit-node1@lxw", "no mount")
	c.Until("the owner fails its check", client, func(d manager.ClusterStatus) bool { return d.Apps[0].Ineligible == "exit status 1" })
	c.checkSays(1, "myapp on node1@lxw, last lines of the check eligible: no mount")

	c.Remove("unfit-node2@lxw")
	c.Until("node2 runs the app", client, func(d manager.ClusterStatus) bool { return d.Apps[0].Node == "node2@lxw" && d.Apps[0].PID != 0 })

	config := c.Read("three.yaml")
	c.Write("three.yaml", strings.Replace(config, "unfit-", "other-", 1))
	c.Must("reload", "--on", "node1@lxw")
	c.Until("node1 passes the new check", client, func(d manager.ClusterStatus) bool { return !d.Apps[0].Candidates[0].Standing.Unable() })

	c.nodes["node1@lxw"].Terminate()
	c.Write("hung", "")
	c.Write("hang", "")
	var pid int
	wait.For(t, "a check hangs", func() bool { _, err := fmt.Sscan(c.Read("hung"), &pid); return err == nil })
	c.nodes["node2@lxw"].Terminate()
	wait.For(t, "the check ends with the node", func() bool { return !alive(pid) })
}

func TestPlannedMoveRepeatsTheCleanup(t *testing.T) {
	t.Parallel()
	c := newCleaned(t, onTwoNodes+"apps: {myapp: "+cleanedApp+", stop: {timeout: 1h}}}", "node2@lxw", "node1@lxw")
	c.did("start myapp node1")
	c.Write("fail", "yes")
	takeover := c.Begin("takeover", "myapp", "--to", "node2@lxw", "--timeout", "1h")
	wait.For(t, "the cleanup fails twice", func() bool { return strings.Count(c.nodes["node1@lxw"].Stdout(), "is busy") > 1 })
	c.Write("fail", "")
	c.did("clean myapp node1", "start myapp node2")
	takeover.Exits(0)
	c.nodes["node1@lxw"].Terminate()
	c.nodes["node2@lxw"].Terminate()
}

func TestFailedCleanupBlocksAPlannedMove(t *testing.T) {
	t.Parallel()
	c := newCleaned(t, onTwoNodes+"apps: {myapp: "+cleanedApp+", stop: {timeout: 300ms}}}", "node2@lxw", "node1@lxw")
	c.did("start myapp node1")
	c.Write("fail", "yes")
	c.Fails(1, []string{"starts nowhere", "device is busy", "regent reset myapp"}, "takeover", "myapp", "--to", "node2@lxw", "--timeout", "1h")
	c.nodes["node1@lxw"].Terminate()
	c.client = c.clients["node2@lxw"]
	c.blocked("ended with status 3")
	c.boot("node1@lxw")
	c.Until("node1 is back", c.client, func(d manager.ClusterStatus) bool { return d.Apps[0].Candidates[0].Standing == status.StandingCleanup })
	c.Fails(1, []string{"device is busy"}, "reset", "myapp")
	c.Write("fail", "")
	c.Must("reset", "myapp")
	c.did("clean myapp node1")
	c.Until("the app runs", c.client, func(d manager.ClusterStatus) bool { return d.Apps[0].State == status.AppRunning })
	c.nodes["node1@lxw"].Terminate()
	c.nodes["node2@lxw"].Terminate()
}
