//go:build linux

package integration

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// An operator looks at a cluster that loses one voter, and then its quorum.
func TestStatusTellsTheTruthWhileVotersDie(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	names := []string{"node1@lxw", "node2@lxw", "node3@lxw"}
	clients := m.Configure("three.yaml", rig.ShortLease+`distributed:
  - {app: web, timeout: 1s, nodes: [node1@lxw, node2@lxw, node3@lxw]}
apps:
  web: {command: [lone]}
`, names...)
	var nodes []*rig.Process
	for _, name := range names {
		nodes = append(nodes, m.Begin("node", "--sname", name, "--config", "three.yaml", "--start", "web"))
	}
	says := func(code int, pattern, command string) {
		t.Helper()
		wait.For(t, command+" says "+pattern, func() bool {
			r := m.Run(append(strings.Fields(command), "--server", "tls://"+clients["node3@lxw"])...)
			return r.Code == code && regexp.MustCompile(pattern).MatchString(r.Out+r.ErrOut)
		})
	}
	m.Ready(clients, "web")
	says(0, `^all is well\n$`, "status --check")
	says(0, `(?s)node1@lxw +up +\w+ +\S+ +`+fmt.Sprint(nodes[0].PID)+` +web\n.*web +running +node1@lxw +\w+ +0 .* normal +1 +\d+ +1s`, "status")
	says(0, `web would move to node2@lxw, and be down for 1s to 9s`, "why web --without node1@lxw")
	says(0, `(?s)the quorum would be lost.*web +no_home`, "plan --down node2@lxw,node3@lxw")
	says(1, `Did you mean "node1@lxw"`, "plan --down node1@lwx")
	says(0, `(?s)^\d{4}-\d\d-\d\d \d\d:.*last events:.*app_started +web`, "status --watch --timeout 2s")

	nodes[0].Kill()
	says(1, `2 of 3 voters are up. Start node1@lxw`, "status --check")
	m.Until("web runs on node2", clients["node3@lxw"], func(d manager.ClusterStatus) bool { return d.Apps[0].Node == "node2@lxw" })

	nodes[1].Kill()
	says(2, `web should run, but there is no quorum`, "status --check")
	says(0, `(?s)\nno quorum: 1 of 3 voters is up, 2 are needed. Start node1@lxw or node2@lxw\n\n.*web +blocked \(no quorum\)`, "status")
}

// The store gets another leader after most moves of apps. That is no loss of the quorum.
func TestStatusKeepsTheQuorumWhileTheStoreChangesItsLeader(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	for _, n := range three {
		m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	m.Until("the app runs", clients["node1@lxw"], runsWhere("node1@lxw", ""))
	c := m.client(clients["node1@lxw"])
	store := c.store()
	for i := range 10 {
		var change sync.WaitGroup
		change.Go(func() { _ = store.StepDown(t.Context(), three[1+i%2]) })
		time.Sleep(time.Duration(i%5) * 500 * time.Microsecond) // so the question meets each phase of the change
		asked := time.Now()
		doc, err := c.svc.Status(t.Context(), "node1@lxw")
		if err != nil {
			t.Fatal(err)
		}
		if !doc.Quorum.OK && time.Since(asked) < time.Second { // a change can fail, and a real election takes longer
			t.Fatalf("change %d: %s", i, doc.Quorum.Problem())
		}
		change.Wait()
		wait.For(t, "the store has a leader", func() bool {
			doc, err := c.svc.Status(t.Context(), "node1@lxw")
			return err == nil && doc.Quorum.OK
		})
	}
}
