//go:build linux

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func lastLines(text string, n int) string {
	lines := slices.Collect(strings.Lines(text))
	return strings.Join(lines[max(len(lines)-n, 0):], "")
}

// showsLast reports whether --last prints the end of the whole history. A new event may come between the two commands.
func (g *audited) showsLast(n int, flags ...string) bool {
	args := append([]string{"events"}, flags...)
	whole := g.does(args...).Out
	return whole != "" && g.does(append(args, "--last", fmt.Sprint(n))...).Out == lastLines(whole, n)
}

// followsLast returns a follower that has shown the last event.
func (g *audited) followsLast(server string) *rig.Process {
	p := g.Begin("events", "--last", "1", "--follow", "--json", server)
	wait.For(g.T, "the follower shows an event", func() bool { return p.Stdout() != "" })
	return p
}

func TestLastEventsAreTheEndOfTheHistory(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	for _, bad := range []string{"0", "-1", "1h", "1.5", ""} {
		m.Fails(2, []string{"--last", "from 1 up"}, "events", "--last="+bad)
	}
	voter := m.Configure("c.yaml", rig.LongLease+"servers: [node1@lxw]\ndistributed: [{app: myapp, nodes: [node1@lxw]}]"+sleeper, "node1@lxw")["node1@lxw"]
	m.Begin("node", "--sname", "node1@lxw", "--config", "c.yaml", "--data", "data", "--new-cluster", "--start", "myapp")
	m.Until("the app runs", voter, runsWhere("node1@lxw", ""))
	events := []string{"events", "--server=tls://" + voter}
	wait.For(t, "the start is in the history", func() bool { return strings.Contains(m.Run(events...).Out, "app_started") })
	store, err := kv.Bind(t.Context(), m.Connect(voter), kv.Options{Cluster: "default"})
	rig.Check(t, err)
	add := func(count int, e audit.Event) {
		var all []audit.Event
		for i := range count {
			e.Detail = fmt.Sprint("number ", i)
			all = append(all, e)
		}
		for batch := range slices.Chunk(all, 50) {
			rig.Check(t, kv.BindHistory(store).AppendAll(t.Context(), batch...))
		}
	}
	add(5, audit.Event{Time: time.Now(), Type: audit.AppExited, App: "rare", Node: "rare@lxw"})
	late := audit.Event{Time: time.Now(), Type: audit.AppExited, App: "late", Node: "node1@lxw"}
	add(300, audit.Event{Time: time.Now(), Type: audit.AppExited, App: "busy", Node: "node1@lxw"})
	add(200, audit.Event{Time: time.Now(), Type: audit.Certified, Node: "dead@lxw", Session: "one"}) // these count as one event
	add(1, audit.Event{Time: time.Now(), Type: audit.AppExited, App: "newest", Node: "node1@lxw"})
	add(1, late)

	for flag, counts := range map[string][]int{"--json": {1, 10, 1 << 30}, "--app=busy": {200}, "--node=rare@lxw": {2, 6}, "--since=1h": {303}, "--app=none": {1}} {
		whole := m.Must(append(events, flag)...)
		for _, n := range counts {
			if got, want := m.Must(append(events, flag, "--last", fmt.Sprint(n))...), lastLines(whole, n); got != want {
				t.Errorf("%s --last %d:\n%s\nwant:\n%s", flag, n, got, want)
			}
		}
	}

	follower := m.Begin(append(events, "--last", "10", "--follow")...)
	wait.For(t, "the follower shows the past", func() bool { return strings.Contains(follower.Stdout(), "newest") })
	add(20, audit.Event{Time: time.Now(), Type: audit.AppExited, App: "new", Node: "node1@lxw"})
	want := lastLines(m.Must(events...), 30)
	wait.Seeing(t, "the follower adds all new events", func() (string, bool) { return follower.Stdout(), follower.Stdout() == want })
}
