package voters

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

func nodes(text string) (names []node.Name) {
	for name := range strings.FieldsSeq(text) {
		names = append(names, node.Name(name+"@"+name[:1]))
	}
	return names
}

// cluster returns three voters, of which some are up, and an app with a stream on the given voters.
func cluster(up, app string) (Roster, State) {
	all := nodes("a b c")
	r := Guess([]Seat{{Node: all[0]}, {Node: all[1]}, {Node: all[2]}})
	s := State{Members: all, Up: nodes(up), Streams: []Stream{
		{Name: "records", Own: true, Replicas: 3, Placed: all, Holders: all, Complete: nodes(up)},
		{Name: "orders", Placed: nodes(app), Holders: nodes(app), Complete: nodes(up)},
	}}
	if len(s.Up) > 1 {
		s.Leader = s.Up[0]
	}
	return r, s
}

func TestChangeIsRefusedWithAReason(t *testing.T) {
	for _, c := range []struct{ up, app, busy, want, refusal string }{
		{"a b", "a", "", "a b d", ""},
		{"a b", "c", "", "a b d", "only replica of: orders"},
		{"a b", "a", "", "a c d", "c@c is down"},
		{"a b c", "a", "a", "a b d", "being changed to a@a"},
		{"a b", "a", "c", "a", ""}, // the first change waits for a dead node
	} {
		r, s := cluster(c.up, c.app)
		r.Want = nodes(c.busy)
		next, err := Change(r, s, nodes(c.want), false)
		if c.refusal == "" && (err != nil || !slices.Equal(next.Want, nodes(c.want))) || c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%+v: %v, %v", c, next.Want, err)
		}
	}
}

func TestOnlyTheNamedDataIsGivenUp(t *testing.T) {
	r, s := cluster("a b", "c")
	r, err := Change(r, s, nodes("a"), true)
	if step := Next(r, s); err != nil || step.Action != Remove || step.Node != "c@c" {
		t.Errorf("%+v, %v", step, err)
	}
	if _, s = cluster("a c", "b"); Next(r, s).Action != Wait {
		t.Errorf("another voter has died with an only copy: %+v", Next(r, s))
	}
}

func TestReplacementNeedsTimeASpareAndAnotherCopy(t *testing.T) {
	for _, c := range []struct {
		app, spares, spare, why string
		limit                   time.Duration
	}{
		{"a", "a2 d", "d@d", "", time.Minute}, // not on the machine of another voter
		{"a", "d", "", "", time.Hour},
		{"a", "d", "", "", -1},
		{"a", "", "", "no spare", time.Minute},
		{"c", "d", "", "only replica of orders", time.Minute},
	} {
		r, s := cluster("a b", c.app)
		_, spare, why := Replacement(r, s, Overdue(r, map[node.Name]time.Duration{"c@c": 2 * time.Minute}, c.limit), nodes(c.spares), nil)
		if string(spare) != c.spare || !strings.Contains(why, c.why) || (why == "") != (c.why == "") {
			t.Errorf("%+v: %q, %q", c, spare, why)
		}
	}
}

func TestRecoverNeedsALostMajorityAndNamesTheLoss(t *testing.T) {
	old, s := cluster("a b", "a")
	if _, _, err := Recover(old, s, "a@a"); err == nil {
		t.Error("a cluster with a majority is recovered")
	}
	old, s = cluster("a", "b")
	old.ID = "x"
	r, plan, err := Recover(old, s, "a@a")
	if old.Serial += 100; err != nil || !r.Recovering || !r.Supersedes(old) || !slices.Equal(r.Seated(), nodes("a")) {
		t.Errorf("%+v, %v", r, err)
	}
	if !slices.Equal(plan.Gone, []string{"orders"}) || !slices.Equal(plan.AtRisk, []string{"records"}) {
		t.Errorf("%+v", plan)
	}
}

func TestRecoverDuringAChange(t *testing.T) {
	r, s := cluster("a d", "a")
	s.Leader, r = "", r.Replace("c@c", Seat{Node: "d@d"})
	if next, _, err := Recover(r, s, "a@a"); err != nil || !slices.Equal(next.Seated(), nodes("a")) {
		t.Errorf("d has not joined, so the rescue must not wait for its vote: %v, %v", next.Seated(), err)
	}
	s.Leader, s.Members, s.Up, r = "a@a", nodes("a b c d e"), nodes("a d e"), r.WithSeat(Seat{Node: "e@e"})
	if _, plan, err := Recover(r, s, "a@a"); err != nil || !slices.Equal(plan.Voters, nodes("a d e")) {
		t.Errorf("only the records have lost their majority: %+v, %v", plan, err)
	}
	if _, _, err := Recover(r, State{Members: nodes("a d"), Up: nodes("d"), Empty: nodes("d")}, "d@d"); err == nil {
		t.Error("a voter without records is recovered")
	}
}

func TestRecoverDoesNotCountAnEmptyVoter(t *testing.T) {
	r, s := cluster("a b", "b")
	s.Leader, s.Empty = "", nodes("b")
	next, plan, err := Recover(r, s, "a@a")
	if err != nil || !slices.Equal(next.Seated(), nodes("a")) || !slices.Equal(plan.Lost, nodes("c")) || !slices.Equal(plan.Gone, []string{"orders"}) {
		t.Errorf("%+v, %v", plan, err)
	}
	if _, _, err := Recover(r, s, "b@b"); err == nil {
		t.Error("the empty voter leads the recovery")
	}
}

func TestFormerOnlyVoterGivesWay(t *testing.T) {
	founded := func(id string) Roster { r := Guess([]Seat{{Node: "a@a"}}); r.ID = id; return r }
	r := founded("real").WithSeat(Seat{Node: "b@b"}).withoutSeats("a@a").After(Step{Action: Finish})
	if !r.Displaces(founded("second")) || founded("second").Displaces(r) || founded("real").Displaces(founded("second")) {
		t.Errorf("%+v", r)
	}
}

func TestRescueOfAPairNeedsAllDataAndNoOtherServer(t *testing.T) {
	r := Guess([]Seat{{Node: "a@a"}}).WithSeat(Seat{Node: "b@b"}).WithSeat(Seat{Node: "c@c"})
	r.Want = nodes("a b c")
	s := State{Members: nodes("a b"), Up: nodes("a"), Streams: []Stream{{Own: true, Placed: nodes("a"), Holders: nodes("a")}}}
	undone := r.After(Next(r, s))
	if Next(r, s).Action != Retreat || Next(undone, s).Action != Rescue {
		t.Fatalf("before: %+v, after: %+v", Next(r, s), Next(undone, s))
	}
	for name, change := range map[string]func(*State){
		"another server could join": func(s *State) { s.Up = nodes("a c") },
		"the list may be old":       func(s *State) { s.Partial = true },
		"no stream is known yet":    func(s *State) { s.Streams = nil },
		"it has no files":           func(s *State) { s.Empty = nodes("a") },
		"the other has a copy":      func(s *State) { s.Streams = append(s.Streams, Stream{Placed: nodes("b")}) },
	} {
		other := s
		if change(&other); Next(undone, other).Action != Wait {
			t.Errorf("%s: %+v", name, Next(undone, other))
		}
	}
}

func TestNoCopyMovesBeforeJetStreamCanPlaceIt(t *testing.T) {
	for _, want := range []string{"d", "a b d"} {
		r, s := cluster("a b c d", "a")
		r, s.Members, s.Streams[0].Complete = r.WithSeat(Seat{Node: "d@d"}), nodes("a b c d"), nodes("a b c")
		r.Want = nodes(want)
		for joining, action := range map[string]Action{"d": Wait, "c": Evacuate, "": Evacuate} {
			if s.Joining = nodes(joining); Next(r, s).Action != action {
				t.Errorf("to %s, while %q joins: %+v", want, joining, Next(r, s))
			}
		}
	}
}

func TestFollowerDoesNotSayThatAllVotersJoin(t *testing.T) {
	r, s := cluster("a b c d", "a")
	r, s.Members, s.Streams[0].Complete = r.WithSeat(Seat{Node: "d@d"}), nodes("a b c d"), nodes("a b c")
	r.Want = nodes("a b d")
	for joining, step := range map[string]string{"d": "waiting for d@d to join", "a b c d": "moving the replicas away from c@c"} {
		if s.Joining = nodes(joining); Describe(r, s).Step != step {
			t.Errorf("while %q join: %s", joining, Describe(r, s).Step)
		}
	}
}

func TestWantedVoterGetsACopyBeforeCopiesAreDropped(t *testing.T) {
	r, s := cluster("a b c d", "a")
	r, s.Members, s.Streams[0].Complete = r.WithSeat(Seat{Node: "d@d"}), nodes("a b c d"), nodes("a b c")
	r.Want = nodes("d")
	records := &s.Streams[0]
	for _, c := range []struct {
		placed, complete string
		want             Action
	}{{"a b c", "a b c", Evacuate}, {"b c d", "b c", Wait}, {"b c d", "b c d", Resize}} {
		records.Placed, records.Holders, records.Complete = nodes(c.placed), nodes(c.placed), nodes(c.complete)
		if step := Next(r, s); step.Action != c.want {
			t.Errorf("%+v: %+v", c, step)
		}
	}
}

func TestRepliesStaySmallWithManyStreams(t *testing.T) {
	r, s := cluster("a", "b")
	for _, holders := range []string{"a", "b", "a b c"} {
		s.Streams = append(s.Streams, slices.Repeat([]Stream{{Name: strings.Repeat("x", 250), Holders: nodes(holders)}}, 5000)...)
	}
	_, plan, err := Recover(r, s, "a@a")
	if size := len(fmt.Sprint(plan, Describe(r, s))); err != nil || size > 50_000 {
		t.Errorf("%d bytes, %v", size, err)
	}
}

func TestVoterWithABadDiskCanLeave(t *testing.T) {
	for app, want := range map[string]Action{"a": Evacuate, "c": Wait} {
		r, s := cluster("a b c d", app)
		r, s.Members = r.Replace("c@c", Seat{Node: "d@d"}), nodes("a b c d")
		s.Streams[0].Complete, s.Streams[1].Complete = nodes("a b"), nodes("a b")
		if step := Next(r, s); step.Action != want {
			t.Errorf("the app's stream is on %s: %+v", app, step)
		}
	}
}

func TestRecoverRefusesBesideAQuorum(t *testing.T) {
	r, s := cluster("a", "a")
	s.WithQuorum = nodes("b c")
	if _, _, err := Recover(r, s, "a@a"); !errors.Is(err, ErrOnlyCutOff) {
		t.Error(err)
	}
}

func TestEmptyVoterMakesNoQuorum(t *testing.T) {
	r, s := cluster("a b", "a")
	if s.Empty = nodes("b"); Describe(r, s).Quorum {
		t.Error("the report has a quorum")
	}
}

func TestOneAppDoesNotHideTheStreamsOfAnother(t *testing.T) {
	names := append(slices.Repeat([]string{"stream tmp of app web"}, 80), "stream orders of app db")
	if shown := few(names); len(shown) != 5 || !slices.Contains(shown, "stream orders of app db") || !slices.Contains(shown, "77 more of app web") {
		t.Error(shown)
	}
}

// All nodes crashed while c's copy moved to e. Then c was lost.
func TestRecoverAfterACrashInTheMiddleOfAMove(t *testing.T) {
	r, s := cluster("a b d e", "a")
	r, s.Members, s.Empty = r.WithSeat(Seat{Node: "d@d"}).WithSeat(Seat{Node: "e@e"}), nodes("a b c d e"), nodes("d e")
	r.Want = nodes("b d e")
	s.Streams = []Stream{{Own: true, Moving: true, Placed: nodes("a b c e"), Holders: nodes("a b c"), Complete: nodes("a b")}}
	if _, _, err := Recover(r, s, "a@a"); err == nil {
		t.Error("a move that continues is recovered")
	}
	s.Streams[0].Complete = nil
	if _, plan, err := Recover(r, s, "a@a"); err != nil || !slices.Equal(plan.Removed(), nodes("c d e")) || !Describe(r, s).MajorityLost() {
		t.Errorf("%+v, %v", plan, err)
	}
}

func TestVoterWithANewDiskHoldsNoData(t *testing.T) {
	s := State{Up: nodes("a b c e"), NewDisks: nodes("e"), Streams: []Stream{
		{Name: "two", Holders: nodes("d e")},
		{Name: "three", Holders: nodes("c d e")},
		{Name: "fetched", Holders: nodes("c d e"), Complete: nodes("c e")},
		{Name: "elsewhere", Holders: nodes("a b d")},
	}}
	if risk := s.AtRisk(nodes("d")); !slices.Equal(risk, []string{"two", "three"}) {
		t.Error(risk)
	}
}
