package lease

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/node"
)

var terms = policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage)

// at returns the moment that lies the given seconds after the registration was sent.
func at(seconds int) Moment {
	return Moment{clock.Instant(time.Hour), 1e12}.add(time.Duration(seconds) * time.Second)
}

// voters returns a panel of this node and the given others.
func voters(others ...policy.DiskID) Panel {
	p := Panel{Size: len(others) + 1, HasSelf: true, AreVoters: true, Own: "a"}
	for _, d := range others {
		p.Ready = append(p.Ready, Witness{Name: node.Name(d), Disk: d})
	}
	return p
}

// registered returns a valid lease at revision 5, and its record.
func registered(p Panel) (*State, *policy.SessionRecord) {
	l, rec := New(terms, 0), &policy.SessionRecord{TTL: policy.Duration(terms.TTL)}
	l.NameWitnesses(at(0).At, rec, p)
	l.Begin(at(0).At, "s", 5)
	l.Renewed(at(0).At, Renewal{Sent: at(0), Rev: 5})
	return &l, rec
}

func TestWhatMovesTheDeadline(t *testing.T) {
	type steps = []func(*State)
	pulse := func(l *State) { l.Pulse(at(1), Surroundings{AllNew: true}) }
	answer := func(now int, a Answer, h Hindrances) func(*State) {
		return func(l *State) { l.Answered(at(now).At, a, h) }
	}
	write := func(p Panel) func(*State) {
		return func(l *State) { l.NameWitnesses(at(0).At, &policy.SessionRecord{}, p) }
	}
	renewed := func(sent int) func(*State) {
		return func(l *State) { l.Renewed(at(2).At, Renewal{Sent: at(sent), Rev: 6}) }
	}
	ofC := Answer{"s", "c", at(1), false}
	b, c := answer(2, Answer{"s", "b", at(1), false}, Hindrances{}), answer(2, ofC, Hindrances{})
	for _, tt := range []struct {
		name  string
		steps steps
		from  int // the deadline lies Fence after this second
	}{
		{"a renewal counts from its sending", steps{renewed(1)}, 1},
		{"so does a pulse", steps{pulse, b, c}, 1},
		{"an older renewal takes nothing back", steps{pulse, b, c, renewed(0)}, 1},
		{"one witness answers twice", steps{pulse, b, b}, 0},
		{"answers without a pulse", steps{b, c}, 0},
		{"an answer for another session", steps{pulse, b, answer(2, Answer{"old", "c", at(1), false}, Hindrances{})}, 0},
		{"an answer after the deadline", steps{pulse, b, answer(3, ofC, Hindrances{})}, 0},
		{"a doubtful store", steps{pulse, b, answer(2, ofC, Hindrances{MaybeSetBack: true})}, 0},
		{"a refused renewal", steps{pulse, func(l *State) { l.Refused(5) }, b, c}, 0},
		{"another bucket", steps{pulse, (*State).BucketReplaced, b, c}, 0},
		{"an unanswered write adds a witness", steps{write(voters("b", "d")), pulse, b, c}, 0},
		{"an unanswered write names none", steps{write(Panel{}), pulse, b, c}, 0},
		{"an unanswered write drops one", steps{write(voters("b")), pulse, b}, 0},
		{"an acknowledged write drops one", steps{write(voters("b")), renewed(0), pulse, b}, 1},
	} {
		l, _ := registered(voters("b", "c"))
		for _, step := range tt.steps {
			step(l)
		}
		if got, want := l.Deadline(), at(tt.from).add(terms.Fence()); got != want {
			t.Errorf("%s: deadline %v, want %v", tt.name, got, want)
		}
	}
}

func TestPulsesCountOnlyForTheGrace(t *testing.T) {
	l, _ := registered(voters())
	for second := range 200 {
		l.Pulse(at(second), Surroundings{AllNew: true})
	}
	if got, want := l.Deadline().At.Sub(at(0).At), terms.PulsesFor()+terms.Fence(); got != want {
		t.Errorf("the lease lasted %v, want %v", got, want)
	}
}

func TestWallClockOnlyShortensALease(t *testing.T) {
	l, _ := registered(Panel{})
	for step, want := range map[int]time.Duration{-60: terms.Fence(), 2: terms.Fence().Truncate(time.Millisecond) - 2*time.Second} {
		if got := l.Ends(Moment{at(0).At, at(step).Wall}).Sub(at(0).At); got != want {
			t.Errorf("after a step of %d s, %v are left, want %v", step, got, want)
		}
	}
}

func TestSlewedDateIsNotReportedAsAStep(t *testing.T) {
	for percentEarly, step := range map[time.Duration]bool{8: false, 50: true} {
		l, _ := registered(Panel{})
		now := l.Deadline().At.Add(-terms.Fence() * percentEarly / 100)
		if got := l.RanOut(now, Circumstances{Shortage: func() policy.Shortage { return "" }}); strings.Contains(got, "set ahead") != step {
			t.Errorf("%d %% early: %s", percentEarly, got)
		}
	}
}

func TestWhichRecordEndsTheSession(t *testing.T) {
	for _, c := range []struct {
		session policy.Session
		state   policy.SessionState
		rev     policy.Revision
		ends    bool
	}{
		{"s", policy.SessionLive, 6, false},
		{"s", policy.SessionClosed, 6, false},
		{"s", policy.SessionExpired, 6, true},
		{"other", policy.SessionLive, 4, false},
		{"other", policy.SessionLive, 5, true},
	} {
		l, _ := registered(Panel{})
		if got := l.SawRecord(&policy.SessionRecord{Session: c.session, State: c.state}, c.rev); got != c.ends {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

// The record is from second 0, and the node b has answered a pulse in second 1.
func TestWhenAnotherNodeMayExpireTheSession(t *testing.T) {
	b := voters("b").Ready
	for _, c := range []struct {
		name  string
		panel Panel
		want  time.Duration
	}{
		{"a witness", voters("b"), time.Second + terms.TTL},
		{"no witness", voters("c"), terms.TTL + terms.Grace},
		{"half of the panel allows no pulses", Panel{Size: 4, HasSelf: true, Ready: b}, terms.TTL},
		{"nor a sole node on an external NATS", Panel{Size: 1, HasSelf: true}, terms.TTL},
	} {
		_, rec := registered(c.panel)
		other := New(policy.NewLease(time.Second, 0), 0)
		asWitness, asAnyNode := other.ExpiresAt(rec, "b", at(0).At, at(1).At)
		if got := min(asWitness, asAnyNode).Sub(at(0).At); got != c.want {
			t.Errorf("%s: after %v, want %v", c.name, got, c.want)
		}
	}
}

// After a loss of data, version 0.2.0 waits 70 s for pulses, whatever the record says.
func TestPulsesEndInTimeForOlderNodes(t *testing.T) {
	for allNew, grace := range map[bool]int{false: 70, true: 80} {
		l, _ := registered(voters())
		for second := range 100 {
			l.Pulse(at(second), Surroundings{AllNew: allNew})
		}
		if last := l.Deadline().At.Add(-terms.Fence()); last > at(grace).At || last < at(grace-1).At {
			t.Errorf("all nodes new: %v: pulses count for %v", allNew, last.Sub(at(0).At))
		}
	}
}
