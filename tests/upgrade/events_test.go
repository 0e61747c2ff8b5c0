//go:build linux

package upgrade

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/internal/rig"
)

// Scripts read this output.
func TestEventsPrintAsInTheOldestMate(t *testing.T) {
	t.Parallel()
	old, h := rig.Release(t, oldestMate.Commit), rig.NewHost(t)
	voter := h.Configure("c.yaml", "servers: [node1@lxw]\ndistributed: [{app: own, nodes: [node1@lxw]}]\napps: {own: {command: [lone]}}\n", "node1@lxw")["node1@lxw"]
	h.Begin("node", "--sname", "node1@lxw", "--config", "c.yaml", "--data", "data", "--new-cluster")
	h.Ready(map[string]string{"node1@lxw": voter})
	store, err := kv.Bind(t.Context(), h.Connect(voter), kv.Options{Cluster: "default", Attempt: kv.SlowLink})
	rig.Check(t, err)
	history, err := kv.OpenHistory(t.Context(), store)
	rig.Check(t, err)
	for first := 0; first < 3000; first += 500 {
		rig.Check(t, history.AppendAll(t.Context(), oddEvents(first, 500)...))
	}
	present := h.Program
	for flags, least := range map[string]int{
		"": 2500, "--json": 2500, "--app web": 800, "--app web --json": 800, "--app rare": 10, "--app web --node n1@far": 200,
		"--node n2@far": 800, "--last 500": 400, "--since 1h --app web": 800,
	} {
		events := func(program string) string {
			h.Program = program
			return h.Must(append([]string{"events", "--server", voter}, strings.Fields(flags)...)...)
		}
		var got, want string
		for range 5 { // the node may add an event of its own in between
			if got, want = events(present), events(old); got == want {
				break
			}
		}
		if got != want || strings.Count(got, "\n") < least {
			t.Errorf("regent events %s prints %d lines with %d bytes, and the last release %d with %d", flags, strings.Count(got, "\n"), len(got), strings.Count(want, "\n"), len(want))
		}
	}
}

// oddEvents returns events that are out of order, have the same time, or need escapes. Some report a death late or twice.
func oddEvents(first, n int) (events []audit.Event) {
	begin := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for i := first; i < first+n; i++ {
		e := audit.Event{
			Time: begin.Add(time.Duration(i/2-i%7*3) * time.Second), Type: audit.AppStarted, App: "other", Node: node.Name(fmt.Sprint("n", i%3, "@far")),
			Epoch: policy.Epoch(i), Process: policy.Nonce(fmt.Sprint("run", i/100)), N: uint64(i),
			Detail: []string{"", "two\nlines", " \x1b[31m<red> & \u202eü ", strings.Repeat("long ", i%11*i%1200)}[i%4],
		}
		session := policy.Session(fmt.Sprint("session", i/50))
		switch {
		case i%50 == 1:
			e.Type, e.Replaces, e.From = audit.Claimed, session, "n0@far"
		case i%50 == 5, i%50 == 9:
			e.Type, e.App, e.Session, e.Dead = audit.NodeDown, "", session, "run0"
		case i%50 == 13:
			e.Type, e.App = audit.NodeUp, ""
		case i%200 == 17:
			e.Type, e.App, e.Session = audit.NodeLeft, "", session
		case i%200 == 19:
			e.App = "rare"
		case i%2 == 0 && i/1000 != 1:
			e.App = "web"
		}
		events = append(events, e)
	}
	return events
}
