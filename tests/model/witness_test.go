package model_test

import (
	"fmt"
	"testing"

	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/witness"
)

const n1, n2, n3, n4, n5, n6 = witness.N1, witness.N2, witness.N3, witness.N4, witness.N5, witness.N6

// In the second lease, Grace is long enough for pulses to outlast a wait of TTL + Fence.
var (
	shortGrace = witness.Lease{TTL: 2, Grace: 1}
	longGrace  = witness.Lease{TTL: 2, Grace: 3}
)

// breaks fails the test unless the model breaks a rule.
func breaks[S comparable](t *testing.T, sys model.System[S]) {
	t.Helper()
	v := model.Explore(sys)
	if v.Broken == "" {
		t.Errorf("expected a broken rule: %v", v)
	}
	t.Log(v)
}

// search is a model whose only rule is that no state is the goal.
type search[S comparable] struct {
	model.System[S]
	goal func(*S) bool
}

func (x search[S]) Broken(s *S) string {
	if x.goal(s) {
		return "the goal is reached"
	}
	return ""
}

// reaches fails the test unless the model can reach the goal.
func reaches[S comparable](t *testing.T, name string, sys model.System[S], goal func(*S) bool) {
	t.Run(name, func(t *testing.T) { breaks(t, search[S]{sys, goal}) })
}

// No app runs after its session is expired, whoever the witnesses are.
func TestWitnesses(t *testing.T) {
	for _, c := range []struct {
		name  string
		large bool
		model witness.Model
	}{
		{"a sole voter", false, witness.Model{Lease: longGrace, Panel: n1}},
		{"one witness", false, witness.Model{Lease: longGrace, Panel: n1 | n2}},
		{"a panel of three", false, witness.Model{Lease: shortGrace, Panel: n1 | n2 | n3}},
		{"a panel of three and a long Grace", true, witness.Model{Lease: longGrace, Panel: n1 | n2 | n3}},
		{"a panel of three without the owner", true, witness.Model{Lease: shortGrace, Panel: n2 | n3 | n4}},
		{"a longer lease", true, witness.Model{Lease: witness.Lease{TTL: 3, Grace: 4}, Panel: n1 | n2}},
		{string(witness.AnswersEnded), false, witness.Model{Lease: shortGrace, Panel: n1 | n2, Flaw: witness.AnswersEnded}},
		{string(witness.CountsRefused), false, witness.Model{Lease: shortGrace, Panel: n1 | n2, Flaw: witness.CountsRefused}},
	} {
		if !c.large || *everything {
			t.Run(c.name, func(t *testing.T) { holds(t, &c.model) })
		}
	}
}

func TestWitnessesAreOfUse(t *testing.T) {
	l := longGrace
	outlasts := func(s *witness.State) bool { return s.Runs() && s.Session.Acked == l.TTL+l.Grace-1 }
	early := func(s *witness.State) bool { return s.Record.Named != 0 && s.Record.Expiring && s.Record.Age == l.TTL }
	reaches(t, "the lease outlasts a stall", &witness.Model{Lease: l, Panel: n1 | n2}, outlasts)
	reaches(t, "the lease of a sole voter outlasts a stall", &witness.Model{Lease: l, Panel: n1}, outlasts)
	reaches(t, "a node rests, and then renews", &witness.Model{Lease: l, Panel: n1 | n2}, func(s *witness.State) bool {
		return outlasts(s) && !s.Session.Outdated && s.Session.Late.Stage == witness.NoWrite && s.Session.Write == witness.Write{Stage: witness.Sent, Named: n1 | n2}
	})
	reaches(t, "a witness expires early", &witness.Model{Lease: l, Panel: n1 | n2}, func(s *witness.State) bool {
		return early(s) && s.Nodes[1].Expires
	})
	reaches(t, "the owner's next process expires early", &witness.Model{Lease: l, Panel: n1}, early)
}

func TestWitnessFlaws(t *testing.T) {
	scope.Slow(t)
	for panel, flaws := range map[witness.Set][]witness.Flaw{
		n1: {witness.HeirIsSilent, witness.TwinOwner},
		n1 | n2: {
			witness.RestRenews, witness.ShortTTL, witness.FromArrival, witness.NoCap, witness.Revives, witness.FirstByPulse, witness.CountsUnnamed,
			witness.IgnoresAnswers, witness.IgnoresChange, witness.StrangerExpires, witness.RestartIsSilent, witness.TwinWitness,
		},
		n1 | n2 | n3: {witness.OneAnswer, witness.OnlyOld, witness.OnlyNew, witness.ForgetsGivenUp, witness.LosesWrite},
	} {
		for _, flaw := range flaws {
			t.Run(string(flaw), func(t *testing.T) { breaks(t, &witness.Model{Lease: shortGrace, Panel: panel, Flaw: flaw}) })
		}
	}
}

// No app runs after two witnesses have expired its session, although it needs the answers of only one of them.
func TestShortLease(t *testing.T) {
	m := &witness.Pair{Short: 2, Long: 3, Panel: n2 | n3}
	holds(t, m)
	reaches(t, "two witnesses expire the session", m, func(s *witness.PairState) bool { return s.Record.Expired })
	reaches(t, "the lease outlasts the store and a witness", m, func(s *witness.PairState) bool {
		return s.Record.Named != 0 && s.Record.Age == m.Short && s.Nodes[1].Quiet == m.Short && s.Session.Left == m.Short
	})
	if *everything {
		holds(t, &witness.Pair{Short: 3, Long: 5, Panel: n2 | n3})
		holds(t, &witness.Pair{Short: 2, Long: 3, Panel: n2 | n3 | n4})
	}
}

func TestShortLeaseFlaws(t *testing.T) {
	for panel, flaws := range map[witness.Set][]witness.Flaw{
		n2 | n3: {
			witness.NoConsent, witness.AsksEarly, witness.ConsentOutlastsAnswer, witness.ConsentOutlastsWrite, witness.KeepsLongDeadline,
			witness.Revives, witness.OnlyOld, witness.OnlyNew, witness.ForgetsGivenUp, witness.IgnoresChange, witness.RestartIsSilent,
		},
		n2 | n3 | n4: {witness.OneAnswer, witness.StrangerExpires, witness.StrangerConsents},
	} {
		for _, flaw := range flaws {
			if panel.Len() == 2 || *everything {
				t.Run(string(flaw), func(t *testing.T) { breaks(t, &witness.Pair{Short: 2, Long: 3, Panel: panel, Flaw: flaw}) })
			}
		}
	}
}

// No app runs when the wait for a lost bucket or a damaged session record ends. The owner and the waiting node may
// each be on the panel or not, and may be the same node.
func TestWaitAfterLoss(t *testing.T) {
	for _, panel := range []witness.Set{
		n1, n2, n3,
		n1 | n2, n1 | n3, n2 | n3, n3 | n4,
		n1 | n2 | n3, n1 | n3 | n4, n2 | n3 | n4, n3 | n4 | n5,
		n1 | n2 | n3 | n4, n1 | n3 | n4 | n5, n2 | n3 | n4 | n5, n3 | n4 | n5 | n6,
	} {
		for _, m := range []witness.Loss{{Waiter: 1}, {Waiter: 1, Damage: true}, {Waiter: witness.Owner}} {
			m.Lease, m.Panel, m.Restarts = longGrace, panel, 1
			switch {
			case m.Waiter == witness.Owner && panel.Has(1): // a panel without n2 covers this case
				continue
			case *everything:
				m.Restarts = 2
			case panel.Len() > 3 && panel != n1|n2|n3|n4:
				continue
			}
			t.Run(fmt.Sprintf("panel %v, %v waits, damage %t", panel, m.Waiter, m.Damage), func(t *testing.T) { holds(t, &m) })
		}
	}
	t.Run(string(witness.SelfIsCalm), func(t *testing.T) {
		holds(t, &witness.Loss{Lease: longGrace, Panel: n1 | n2, Waiter: 1, Damage: true, Restarts: 1, Flaw: witness.SelfIsCalm})
	})
}

func TestWaitAfterLossCanBeShort(t *testing.T) {
	m := &witness.Loss{Lease: longGrace, Panel: n1 | n2 | n3, Waiter: 1}
	for _, dead := range []witness.ID{witness.Owner, 2} {
		reaches(t, fmt.Sprintf("%v is dead", dead), m, func(s *witness.LossState) bool {
			return s.Over && s.Waited == 2*m.TTL && !s.Peers[dead].Aware
		})
	}
}

func TestWaitAfterLossFlaws(t *testing.T) {
	for _, flaw := range []witness.Flaw{
		witness.NoMajority, witness.NoCap, witness.AnswersAfterLoss, witness.CountsAfterLoss, witness.NoGrace, witness.OnlyCalm,
		witness.FewCalm, witness.CalmUnaware, witness.CalmAnswers, witness.CalmPulses, witness.CalmAtOnce,
		witness.Namesake, witness.OtherPanel, witness.ReadsOld,
	} {
		m := witness.Loss{Lease: longGrace, Panel: n1 | n2 | n3, Waiter: 1, Flaw: flaw}
		switch flaw {
		case witness.NoMajority:
			m.Panel = n1 | n2
		case witness.CalmAtOnce, witness.ReadsOld:
			m.Restarts = 1
		}
		t.Run(string(flaw), func(t *testing.T) { breaks(t, &m) })
	}
}

// If heartbeats don't show whether a node has seen the loss, a wait of TTL + Fence is safe only with heartbeats that
// are at most TTL old. A wait of TTL is not safe even with those.
func TestWaitAfterUnseenLoss(t *testing.T) {
	loss := func(fresh witness.Ticks, damage bool) *witness.Loss {
		return &witness.Loss{Lease: longGrace, Panel: n1 | n2 | n3, Waiter: 1, Damage: damage, Fresh: fresh, Flaw: witness.CalmUnaware}
	}
	holds(t, loss(longGrace.TTL+1, false))
	breaks(t, loss(longGrace.TTL+2, false))
	breaks(t, loss(longGrace.TTL, true))
}

// No app runs after its session is expired because its witnesses are lost, or have moved to copies.
func TestGoneWitnesses(t *testing.T) {
	gone := func(voters witness.Set, flaw witness.Flaw) *witness.Gone {
		return &witness.Gone{Lease: longGrace, Nodes: n1 | n2 | n3 | n4, Voters: voters, Flaw: flaw}
	}
	for _, voters := range []witness.Set{n1, n2, n1 | n2 | n3, n2 | n3 | n4} {
		t.Run(fmt.Sprint("voters ", voters), func(t *testing.T) { holds(t, gone(voters, witness.NoFlaw)) })
	}
	m := gone(n1|n2|n3, witness.NoFlaw)
	reaches(t, "a recovery ends the wait", m, func(s *witness.GoneState) bool { return s.Expired && s.Copied == 0 })
	reaches(t, "copies end the wait", m, func(s *witness.GoneState) bool { return s.Expired && s.Lost == 0 })
	for _, flaw := range []witness.Flaw{witness.GoneAtOnce, witness.AnyLostVoter, witness.AnyCopy, witness.FewCopies, witness.LostVoterRuns, witness.SecondCluster} {
		t.Run(string(flaw), func(t *testing.T) { breaks(t, gone(n1|n2|n3, flaw)) })
	}
}
