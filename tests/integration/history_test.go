//go:build linux

package integration

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/audit"
)

// eventsOf returns the events of one type about a node, from the output of "regent events --json".
func eventsOf(t *testing.T, out string, what audit.EventType, node string) (events []audit.Event) {
	t.Helper()
	for line := range strings.Lines(out) {
		var e audit.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		if e.Type == what && string(e.Node) == node {
			events = append(events, e)
		}
	}
	return events
}

// Two of three voters die, one after the other. The last one tells the history from its own files. Then it
// stops without a quorum, and all come back. Each death is one event, and the stop is none.
func TestHistoryThroughALostQuorum(t *testing.T) {
	t.Parallel()
	const first, last, second = "node1@lxw", "node2@lxw", "node3@lxw"
	g := newAuditedWith(t, outlastingLease)
	server := "--server=tls://" + g.clients[last]
	g.runsOn(first, last, 0)
	g.ready(g.clients, "myapp")
	if r := g.run("cookie", "creds", "--role", "viewer", "--name", "vera", "--dir", "vera", server); r.code != 0 {
		t.Fatal(r.errOut)
	}
	follower := g.begin("events", "--follow", "--json", server)

	g.nodes[first].kill()
	g.eventually("the failover is in the history", func() bool { return strings.Contains(g.does("events").out, "failover") })
	g.nodes[second].kill()
	g.awaitNoQuorum(g.clients[last])
	g.run("net", "allow", "nobody@lxw", "--on", last, server) // only the journal has this command

	for _, login := range [][]string{nil, {"--creds", "vera"}} {
		r := g.does(append([]string{"events", "--json"}, login...)...)
		if len(eventsOf(t, r.out, audit.NodeDown, first)) != 1 || len(eventsOf(t, r.out, audit.AppStarted, first)) != 1 || !strings.Contains(r.out, "allow nobody@lxw") {
			t.Errorf("events %v without a quorum:\n%s", login, r.out)
		}
		if !strings.Contains(r.errOut, "Events of node1@lxw, node3@lxw may be missing") {
			t.Errorf("events %v warns: %s", login, r.errOut)
		}
	}
	if r := g.does("verify"); !strings.Contains(r.out, "INCOMPLETE") || !strings.Contains(r.errOut, "may be missing") {
		t.Errorf("verify without a quorum:\n%s%s", r.out, r.errOut)
	}
	if r := g.does("why", "myapp", "--json"); !strings.Contains(r.out, "node1@lxw is down (proved by") || !strings.Contains(r.out, `"missing"`) {
		t.Errorf("why without a quorum:\n%s%s", r.out, r.errOut)
	}
	g.fails(5, []string{"no quorum", "1 of 3"}, "backup", "backup.json", server)
	follower.says("may be missing")
	g.eventually("the follower shows the journal", func() bool { return strings.Contains(follower.out.String(), "allow nobody@lxw") })

	g.nodes[last].terminate()
	for _, n := range three {
		g.boot(n)
	}
	g.ready(g.clients, "myapp")
	var out string
	g.eventually("the history has the ends of all nodes", func() bool {
		out = g.does("events", "--json").out
		return len(eventsOf(t, out, audit.NodeLeft, last)) > 0 && len(eventsOf(t, out, audit.NodeDown, second)) > 0
	})
	unproved := func(e audit.Event) bool { return e.Proof == "" || e.Detail == "" }
	for n, want := range map[string]int{first: 1, second: 1, last: 0} {
		if downs := eventsOf(t, out, audit.NodeDown, n); len(downs) != want || slices.ContainsFunc(downs, unproved) {
			t.Errorf("%s has these node_down events, want %d with a proof: %+v", n, want, downs)
		}
	}
	g.eventually("the follower shows the second death", func() bool {
		return strings.Contains(follower.out.String(), `"type":"node_down","app":"","node":"node3@lxw"`)
	})
	if shown := follower.out.String(); strings.Count(shown, "allow nobody@lxw") != 1 {
		t.Errorf("the follower repeats events:\n%s", shown)
	}
	if v, r := g.verify(); !v.OK {
		t.Errorf("verify: %s", r.out)
	}
}

// outlastingLease lasts longer than a test's work without a quorum. At the end of a lease a node has 300 ms to
// kill its apps. On a busy machine it misses that, and its warden kills it.
const outlastingLease = "lease: 25s\n"

// awaitNoQuorum also waits until the history has no leader. A leader that has lost its majority answers
// reads for some more seconds.
func (m *host) awaitNoQuorum(client string) {
	m.t.Helper()
	m.until("the quorum is lost", client, func(d manager.ClusterStatus) bool { return !d.Quorum.OK })
	nc := m.client(client).nc
	within(m.t, "the history has no leader", func() bool { // "regent events" also says so if the old leader only answers late
		info, err := nc.Request("$JS.API.STREAM.INFO."+kv.HistoryStream("default"), nil, 2*time.Second)
		return err != nil || !strings.Contains(string(info.Data), `"leader":`)
	})
}
