package explain

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// The app's last move consists of these events: what happened to the previous owner, the new
// claim, and the first start. It omits earlier moves, duplicates, restarts, and
// events about other apps and nodes.
func TestLastMove(t *testing.T) {
	at := time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC)
	ms := func(n int) time.Time { return at.Add(time.Duration(n) * time.Millisecond) }
	events := []audit.Event{
		{Time: ms(-9000), Type: audit.Claimed, App: "a", Node: "n1@h", Epoch: 1},
		{Time: ms(-8995), Type: audit.SlowFailover, App: "a", Node: "n1@h", Epoch: 1, Detail: "2s later"},
		{Time: ms(-8990), Type: audit.AppStarted, App: "a", Node: "n1@h", Epoch: 1},
		{Time: ms(0), Type: audit.NodeSuspect, Node: "n1@h", Detail: "connection closed"},
		{Time: ms(0), Type: audit.NodeSuspect, Node: "n1@h", Detail: "connection closed"},
		{Time: ms(1), Type: audit.NodeSuspect, Node: "n9@h"},
		{Time: ms(7), Type: audit.Certified, Node: "n1@h"},
		{Time: ms(12), Type: audit.Claimed, App: "b", Node: "n3@h", From: "n1@h", Epoch: 4},
		{Time: ms(13), Type: audit.Claimed, App: "a", Node: "n2@h", From: "n1@h", Epoch: 2},
		{Time: ms(13), Type: audit.Failover, App: "a", Node: "n2@h", From: "n1@h", Epoch: 2},
		{Time: ms(14), Type: audit.AppStarting, App: "a", Node: "n2@h", Epoch: 2},
		{Time: ms(20), Type: audit.AppStarted, App: "a", Node: "n2@h", Epoch: 2},
		{Time: ms(900), Type: audit.AppExited, App: "a", Node: "n2@h", Epoch: 2},
		{Time: ms(950), Type: audit.AppStarting, App: "a", Node: "n2@h", Epoch: 2},
	}
	var got []string
	for _, e := range lastMoveEvents(events, "a") {
		got = append(got, EventText(e))
	}
	want := []string{
		"n1@h is suspect (connection closed)", "n1@h is certified dead", "n2@h claimed a, epoch 2", "a starting on n2@h", "a started on n2@h",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the last move is\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	w := Why{App: "a"}
	if w.AddLastMove(events); len(w.Condition) != 1 || !strings.HasSuffix(w.Condition[0], "the failover to n1@h was slow (2s later)") {
		t.Errorf("the earlier slow failover is shown as %q", w.Condition)
	}
	if got := lastMoveEvents(events, "c"); got != nil {
		t.Errorf("an app without a claim has the move %v", got)
	}
}

func TestPrintWhy(t *testing.T) {
	d := status.Document{Quorum: status.Quorum{OK: true}, Apps: []status.App{{
		Name: "a", State: status.AppRunning, Node: "node2@h", Epoch: 2, StartType: "failover", From: "n1@h",
		Nodes: nil, Cause: status.CauseBest,
		Candidates: []status.Candidate{{Node: "n1@h", Standing: status.StandingAbsent}, {Node: "node2@h", Standing: status.StandingRuns}, {Node: "n3@h", Standing: status.StandingPriority}},
	}}}
	d.Zone, d.Apps[0].Since = time.FixedZone("CET", 3600), 1_767_366_245_020
	w := WhyOf(&d, &d.Apps[0])
	w.History = []WhyMoment{
		{Time: 1_767_366_245_000, Text: "node suspect n1@h"},
		{Time: 1_767_366_245_013, After: 13 * time.Millisecond, Text: "claimed node2@h, from n1@h, epoch 2"},
	}
	const want = `a runs on node2@h, epoch 2 (failover from n1@h), since 2026-01-02 16:04:05 CET
  node2@h is the first node of the list that can run a. To see what happens if node2@h goes down, run: regent why a --without node2@h

the app's nodes, best first:
  n1@h     down
* node2@h  runs it
  n3@h     could run it, but comes later in the list

the last move, at 2026-01-02 16:04:05 CET:
  16:04:05.000            node suspect n1@h
  16:04:05.013     +13ms  claimed node2@h, from n1@h, epoch 2
`
	if w.Text() != want {
		t.Errorf("got\n%s\nwant\n%s", w.Text(), want)
	}
}

func TestWhyNamesTheAppAndTheTimeOfAFailover(t *testing.T) {
	d := status.Document{Apps: []status.App{{Name: "web", Cause: status.CauseTimeout, FailoverAt: 1_767_366_245_000}}}
	const want = "the owner is dead. Another node starts web when the failover timeout is over, at 2026-01-02 15:04:05 UTC. " +
		"To skip the wait, run: regent takeover web --to NODE"
	if got := WhyOf(&d, &d.Apps[0]).Rule; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
