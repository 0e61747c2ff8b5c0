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
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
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

// whyWithHistory repeats "regent why" while it says that it has given up on the history. It does so after a few seconds.
func (m *host) whyWithHistory(args ...string) (r rig.Result) {
	m.T.Helper()
	wait.For(m.T, "the history answers in time", func() bool {
		r = m.Run(append([]string{"why"}, args...)...)
		return !strings.Contains(r.ErrOut, "the history has not answered in time")
	})
	return r
}

// Two of three voters die, one after the other. The last one tells the history from its own files. Then it
// stops without a quorum, and all come back. Each death is one event, and the stop is none.
func TestHistoryThroughALostQuorum(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const first, last, second = "node1@lxw", "node2@lxw", "node3@lxw"
	g := newAuditedWith(t, outlastingLease)
	server := "--server=tls://" + g.clients[last]
	g.runsOn(first, last, 0)
	g.Ready(g.clients, "myapp")
	if r := g.Run("cookie", "creds", "--role", "viewer", "--name", "vera", "--dir", "vera", server); r.Code != 0 {
		t.Fatal(r.ErrOut)
	}
	g.awaitEvent(g.clients[last], "app_started", first) // in an empty history, the oldest event would be the last one too
	for _, n := range three {
		g.awaitEvent(g.clients[last], `"type":"node_up"`, `"node":"`+n+`"`) // any node may have the oldest event, and write it late
	}
	follower := g.Begin("events", "--follow", "--json", server)
	tails := []*rig.Process{g.followsLast(server)}

	g.nodes[first].Kill()
	wait.For(g.T, "the failover is in the history", func() bool { return strings.Contains(g.does("events").Out, "failover") })
	g.nodes[second].Kill()
	g.awaitNoQuorum(g.clients[last])
	g.Run("net", "allow", "nobody@lxw", "--on", last, server) // only the journal has this command

	for _, login := range [][]string{nil, {"--creds", "vera"}} {
		r := g.does(append([]string{"events", "--json"}, login...)...)
		if len(eventsOf(t, r.Out, audit.NodeDown, first)) != 1 || len(eventsOf(t, r.Out, audit.AppStarted, first)) != 1 || !strings.Contains(r.Out, "allow nobody@lxw") {
			t.Errorf("events %v without a quorum:\n%s", login, r.Out)
		}
		if !strings.Contains(r.ErrOut, "Events of node1@lxw, node3@lxw may be missing") {
			t.Errorf("events %v warns: %s", login, r.ErrOut)
		}
		wait.For(g.T, "--last shows the end without a quorum", func() bool { return g.showsLast(3, login...) })
	}
	tails = append(tails, g.followsLast(server))
	if r := g.does("verify"); !strings.Contains(r.Out, "INCOMPLETE") || !strings.Contains(r.ErrOut, "may be missing") {
		t.Errorf("verify without a quorum:\n%s%s", r.Out, r.ErrOut)
	}
	if r := g.whyWithHistory("myapp", "--json", server); r.Code != 0 || !strings.Contains(r.Out, "node1@lxw is down (proved by") || !strings.Contains(r.Out, `"missing"`) {
		t.Errorf("why without a quorum:\n%s%s", r.Out, r.ErrOut)
	}
	g.Fails(5, []string{"no quorum", "1 of 3"}, "backup", "backup.json", server)
	follower.Says("may be missing")
	wait.For(g.T, "the follower shows the journal", func() bool { return strings.Contains(follower.Stdout(), "allow nobody@lxw") })

	g.nodes[last].Terminate()
	for _, n := range three {
		g.boot(n)
	}
	g.Ready(g.clients, "myapp")
	var out string
	wait.For(g.T, "the history has the ends of all nodes", func() bool {
		out = g.does("events", "--json").Out
		return len(eventsOf(t, out, audit.NodeLeft, last)) > 0 && len(eventsOf(t, out, audit.NodeDown, second)) > 0
	})
	unproved := func(e audit.Event) bool { return e.Proof == "" || e.Detail == "" }
	for n, want := range map[string]int{first: 1, second: 1, last: 0} {
		if downs := eventsOf(t, out, audit.NodeDown, n); len(downs) != want || slices.ContainsFunc(downs, unproved) {
			t.Errorf("%s has these node_down events, want %d with a proof: %+v", n, want, downs)
		}
	}
	wait.For(g.T, "the follower shows the second death", func() bool {
		return strings.Contains(follower.Stdout(), `"type":"node_down","app":"","node":"node3@lxw"`)
	})
	if shown := follower.Stdout(); strings.Count(shown, "allow nobody@lxw") != 1 {
		t.Errorf("the follower repeats events:\n%s", shown)
	}
	oldest, _, _ := strings.Cut(out, "\n")
	for i, tail := range tails {
		wait.For(g.T, "--last --follow shows the second death", func() bool {
			return strings.Contains(tail.Stdout(), `"type":"node_down","app":"","node":"node3@lxw"`)
		})
		if strings.Contains(tail.Stdout(), oldest) {
			t.Errorf("follower %d with --last has gone back to the oldest event:\n%s", i, tail.Stdout())
		}
	}
	wait.For(g.T, "--last works for a viewer", func() bool { return g.showsLast(3, "--creds", "vera") })
	if v, r := g.verify(); !v.OK {
		t.Errorf("verify: %s", r.Out)
	}
}

// outlastingLease lasts longer than a test's work without a quorum, of which awaitNoQuorum alone can take 20 s.
// At the end of a lease a node has 50 ms to react. On a busy machine it misses that, and its warden kills it.
const outlastingLease = "lease: 60s\n"

// awaitNoQuorum also waits until the history has no leader. A leader that has lost its majority answers
// reads for some more seconds.
func (m *host) awaitNoQuorum(client string) {
	m.T.Helper()
	m.Until("the quorum is lost", client, func(d manager.ClusterStatus) bool { return !d.Quorum.OK })
	nc := m.client(client).nc
	wait.For(m.T, "the history has no leader", func() bool { // "regent events" also says so if the old leader only answers late
		info, err := nc.Request("$JS.API.STREAM.INFO."+kv.HistoryStream("default"), nil, 2*time.Second)
		return err != nil || !strings.Contains(string(info.Data), `"leader":`)
	})
}
