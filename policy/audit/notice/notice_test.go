package notice

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func TestOnlyAnUncertainAttemptMakesADuplicate(t *testing.T) {
	claim, duplicate := Cursor{}.Claim("a", Position{Seq: 4}, 5)
	if duplicate || claim.Free("b", SendMax) || !claim.Free("b", time.Minute) || !claim.Release(true).Free("b", 0) {
		t.Errorf("the first claim is %+v, duplicate: %t", claim, duplicate)
	}
	for name, c := range map[string]struct {
		Cursor
		want bool
	}{"the sender has died": {claim, true}, "no answer": {claim.Release(true), true}, "refused": {claim.Release(false), false}} {
		if _, got := c.Claim("b", c.Done, 5); got != c.want {
			t.Errorf("%s: duplicate is %t", name, got)
		}
	}
}

func TestAnElectionIsNoOutage(t *testing.T) {
	voters := []node.Name{"a@h", "b@h", "c@h"}
	for _, c := range []struct {
		doc    *status.Document
		lasted time.Duration
		want   string
	}{
		{&status.Document{Quorum: status.Quorum{Voters: voters, Up: voters[:2]}}, 2 * time.Second, ""},
		{&status.Document{Quorum: status.Quorum{Voters: voters, Up: voters[:2]}}, time.Minute, "no leader"},
		{&status.Document{Quorum: status.Quorum{Voters: voters, Up: voters[:1]}}, 0, "1 of 3 voters is up"},
		{&status.Document{Quorum: status.Quorum{OK: true}}, time.Minute, ""},
		{nil, time.Second, ""},
		{nil, time.Minute, "no node answers"},
	} {
		if got := Outage(c.doc, c.lasted); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v after %v: %q", c.doc, c.lasted, got)
		}
	}
}

func TestTextIsOneShortLine(t *testing.T) {
	e := audit.Event{Type: audit.AppExited, App: "web", Node: "a@h", Detail: "\x1b[2J\n" + strings.Repeat("x", 60_000)}
	n := MessageOf(e).Notice("prod", "h", time.Time{}, true)
	if len(n.Text) > 2200 || strings.ContainsAny(n.Text, "\x1b\n") || !strings.HasSuffix(n.Text, "(from h, possible duplicate)") {
		t.Errorf("the text has %d bytes: %.100q", len(n.Text), n.Text)
	}
}

func TestEventsFromANodesFileAreMarkedTwice(t *testing.T) {
	e := audit.Event{Type: audit.Fenced, Time: time.Unix(100, 0)}
	for at := e.Time; at.Sub(e.Time) < time.Minute; at = at.Add(100 * time.Millisecond) {
		if MaySendEarly(e, at) && !MayHaveComeEarly(e, Position{Time: at.Add(-time.Second)}) { // the server's clock is behind
			t.Fatalf("an event that is sent after %v would come again without a mark", at.Sub(e.Time))
		}
	}
}

func TestStandInHasNoTextOfTheApp(t *testing.T) {
	e := audit.Event{Type: audit.AppExited, App: "web", Node: "a@h", Detail: "<script>", Process: "p", N: 7}
	n := MessageOf(e).StandIn().Notice("prod", "h", e.Time.Add(time.Hour), false)
	if n.ID != "p-7-refused" || n.Text != "Cluster prod, at 0001-01-01 00:00:00 UTC: the receiver has refused a message of the type app_exited about web on a@h. Run: regent events" {
		t.Errorf("%+v", n)
	}
}

func TestNothingSaysThatALostQuorumIsBack(t *testing.T) {
	left, text := DropEarlierOutages([]audit.Event{{Type: QuorumLost}, {Type: audit.Fenced}, {Type: QuorumBack}}, "no quorum")
	if len(left) != 1 || left[0].Type != audit.Fenced || !strings.Contains(text, "also lost at") {
		t.Errorf("%v are left, and the text is %q", left, text)
	}
}
