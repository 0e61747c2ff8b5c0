package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestTimeline(t *testing.T) {
	death := ReportDeath("n1@h", policy.Death{Session: "s", Proof: policy.ProofWarden, At: 20})
	at := func(ms int64, e Event) []Event {
		e.Time = time.UnixMilli(ms)
		return []Event{e}
	}
	for name, c := range map[string]struct {
		events []Event
		want   string
	}{
		"repeats":                   {slices.Concat(death, death), "node_down certified"},
		"an older version repeats":  {slices.Concat(death, at(21, Event{Type: NodeDown, Session: "s", Process: "p", N: 7})), "node_down certified"},
		"the claimer's clock lags":  {slices.Concat(at(10, Event{Type: Claimed, Replaces: "s"}), death), "node_down certified claimed"},
		"a claim of something else": {slices.Concat(death, at(10, Event{Type: Claimed})), "claimed node_down certified"},
		"left without a quorum":     {slices.Concat(death, at(10, Event{Type: NodeLeft, Session: "s"})), "node_left"},
		"cut off, and left later":   {slices.Concat(death, at(30, Event{Type: NodeLeft, Session: "s"})), "node_down certified node_left"},
	} {
		var got []string
		for _, e := range Timeline(c.events) {
			got = append(got, string(e.Type))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", name, got, c.want)
		}
	}
}

// A frozen node learns late that its session has ended. That is no violation just because the proof is
// in the files of a node that is down.
func TestPartialHistoryAccusesNobodyOfAMissingProof(t *testing.T) {
	var events []Event
	add := func(process policy.Nonce, n uint64, what EventType, epoch policy.Epoch, second time.Duration) {
		events = append(events, Event{
			Type: what, App: "a", Epoch: epoch, Session: policy.Session(process), Run: 1,
			Process: process, N: n, Clock: "host", Mono: second * time.Second,
		})
	}
	add("old", 1, Claimed, 1, 1)
	add("old", 2, AppStarting, 1, 2)
	add("new", 1, Claimed, 2, 7)
	add("new", 2, AppStarting, 2, 8)
	add("old", 3, Fenced, 0, 9)
	if r := Check(events, nil, Options{}); len(r.Findings) != 1 {
		t.Errorf("in a whole history: %+v", r.Findings)
	}
	if r := Check(events, nil, Options{Partial: true}); len(r.Findings) != 0 || r.Unjudged != 1 {
		t.Errorf("in a partial history: %+v", r)
	}
}

func TestPagesHaveEachEventOnce(t *testing.T) {
	load := func(i uint64) []byte {
		return fmt.Appendf(nil, `{"type":"command","detail":%q}`, strings.Repeat("x", 4000))
	}
	next, pages := uint64(500), 0
	for q := (PageQuery{Source: FromCopy}); pages == 0 || q.Before != 0; pages++ {
		page := ReadPage(q, 3, 500, load)
		for _, e := range page.Events {
			if e.Seq != next {
				t.Fatalf("event %d, want %d", e.Seq, next)
			}
			next--
		}
		q.Before = page.Before
	}
	if next != 2 || pages < 2 {
		t.Errorf("%d pages end before event %d", pages, next)
	}
}

func TestTimelineSaysThatANodeHasStartedAgain(t *testing.T) {
	death := ReportDeath("n1@h", policy.Death{Session: "s", Process: "old", Proof: policy.ProofLease, At: 20})
	for run, want := range map[policy.Nonce]bool{"old": false, "new": true} {
		up := Event{Time: time.UnixMilli(10), Type: NodeUp, Node: "n1@h", Process: run, N: 1}
		if down := Timeline(append(death, up))[1]; strings.Contains(down.Detail, "started again") != want {
			t.Errorf("after the start of the %s run: %s", run, down.Detail)
		}
	}
}

func TestDeathAtTheDeadlineNamesTheShortage(t *testing.T) {
	events := ReportDeath("n1@h", policy.Death{Session: "s", Proof: policy.ProofWarden, Shortage: policy.ShortOfMemory})
	if got := events[0].Detail; !strings.Contains(got, "memory: ") {
		t.Errorf("node_down says %q", got)
	}
}
