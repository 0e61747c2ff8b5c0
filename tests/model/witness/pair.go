package witness

import "github.com/regent/regent/tests/model"

// Pair says what to explore for the short lease, after which two witnesses together may expire a session.
//
// The short lease only lowers the deadline of [Model], so all other expiries are left out, and the long lease never ends.
// Answers to pulses arrive at once, which is the worst case. Renewals, the question and the consent may be late without
// limit. The witnesses are alike, so only n2 asks.
type Pair struct {
	Short, Long Ticks
	Panel       Set // up to N4
	Flaw        Flaw
}

const asker ID = 1

// PairState is a snapshot of one session. A write's Named has only the other witnesses, and nobody if it has no short lease.
type PairState struct {
	Record   Record
	Session  Session
	Nodes    [4]Node // Quiet is the time since the process has started or answered
	Question Question
}

// Question is a question of n2 whose consent would still count.
type Question struct {
	Open    bool
	Consent Set // who has said yes
}

// First returns the initial state. A registration has no short lease.
func (m *Pair) First() PairState { return PairState{Session: Session{Phase: Running, Left: m.Long}} }

// Broken returns the broken rule, or else "".
func (m *Pair) Broken(s *PairState) string {
	if s.Session.Left > 0 && s.Record.Expired {
		return "the app runs after two witnesses have expired its session"
	}
	return ""
}

// Settled reports whether the app runs, the session is expired, or the record leaves the expiry to the long lease.
func (m *Pair) Settled(s *PairState) bool {
	return s.Session.Left > 0 || s.Record.Expired || !s.Record.Named.Has(asker)
}

// Next adds the steps of the owner, the store, the witnesses and the clock.
func (m *Pair) Next(s *PairState, steps *model.Steps[PairState]) {
	if s.Session.Left > 0 || m.Flaw == Revives {
		m.renew(s, steps)
		m.count(steps.Add(s, true, "n1 counts its answers"))
	}
	m.store(s, steps)
	m.witness(s, steps)
	m.ask(s, steps)
	next := steps.Add(s, true, "time passes")
	next.Record.Age.grow(m.Short)
	next.Session.Left.shrink()
	if w := &next.Session.Write; w.Stage == Sent || w.Stage == Accepted {
		w.Age.grow(m.Short)
	}
	for id := range (m.Panel &^ N1).all {
		next.Nodes[id].Quiet.grow(m.Short)
		next.Nodes[id].Granted.shrink()
	}
}

func (m *Pair) renew(s *PairState, steps *model.Steps[PairState]) {
	o := &s.Session
	if o.Write.Stage == NoWrite && !s.Record.Expired {
		for named := range (m.Panel &^ N1).choices(2) {
			if named &^= N1; named != 0 && o.Left > m.Short && m.Flaw != KeepsLongDeadline {
				continue
			}
			next := &steps.Add(s, true, "n1 sends a renewal with a short lease for %v", named).Session
			next.Write = Write{Stage: Sent, Named: named}
			switch m.Flaw {
			case OnlyOld:
			case OnlyNew:
				next.Needed = named
			case ForgetsGivenUp:
				next.Needed = o.Base | named
			default:
				next.Needed |= named
			}
		}
	}
	if o.Write.Stage == Accepted {
		next := &steps.Add(s, true, "n1 gets the acknowledgement").Session
		next.Write, next.Needed, next.Left = Write{}, o.Write.Named, max(o.Left, m.Short-o.Write.Age)
		if m.Flaw == ForgetsGivenUp {
			next.Base = next.Needed
		}
	}
	steps.Add(s, false, "n1 waits no longer for the store").Session.giveUp()
}

// count moves the deadline for the latest pulse that all witnesses but one have answered.
func (m *Pair) count(s *PairState) {
	o, spared := &s.Session, 1
	if m.Flaw == OneAnswer {
		spared = max(o.Needed.Len()-1, 0)
	}
	for left := o.Left + 1; left <= m.Long; left++ {
		missing := 0
		for id := range o.Needed.all {
			if s.Nodes[id].Granted < left {
				missing++
			}
		}
		if missing <= spared {
			o.Left = left
		}
	}
}

func (m *Pair) store(s *PairState, steps *model.Steps[PairState]) {
	write := func(next *PairState, named Set) *PairState {
		if next.Record = (Record{Named: named}); m.Flaw == IgnoresChange {
			next.Record.Age = s.Record.Age
		}
		next.Session.Write, next.Session.Late = Write{}, Write{}
		m.outdate(next, ConsentOutlastsWrite)
		return next
	}
	if w := s.Session.Write; w.Stage == Sent {
		write(steps.Add(s, true, "the store accepts the renewal"), w.Named).Session.Write = Write{Accepted, w.Named, w.Age}
	}
	if w := s.Session.Late; w.Stage == Sent {
		write(steps.Add(s, false, "the store accepts the renewal that was given up"), w.Named)
	}
	if s.Record.Expiring {
		next := steps.Add(s, true, "the store accepts the expiry")
		next.Record, next.Question = Record{Expired: true}, Question{}
		next.Session.outdate()
	}
}

// outdate makes n2 ignore each consent to an earlier question, unless the model has the given flaw.
func (m *Pair) outdate(s *PairState, unless Flaw) {
	if m.Flaw != unless {
		s.Question = Question{}
	}
}

// witness adds answers and restarts. A witness promises nothing: it may answer a pulse right after its consent.
func (m *Pair) witness(s *PairState, steps *model.Steps[PairState]) {
	for id := range (m.Panel &^ N1).all {
		answered := steps.Add(s, true, "%v answers a pulse", id)
		answered.Nodes[id] = Node{Granted: m.Short}
		restarted := steps.Add(s, false, "%v is killed and starts again", id)
		if restarted.Nodes[id].Quiet = 0; m.Flaw == RestartIsSilent {
			restarted.Nodes[id].Quiet = m.Short
		}
		if id == asker {
			m.outdate(answered, ConsentOutlastsAnswer)
			restarted.Question = Question{}
		}
	}
}

func (m *Pair) ask(s *PairState, steps *model.Steps[PairState]) {
	q, named := s.Question, s.Record.Named
	silent := min(s.Nodes[asker].Quiet, s.Record.Age) >= m.Short
	if silent || m.Flaw == AsksEarly {
		steps.Add(s, true, "n2 asks whether the others have answered nothing either").Question = Question{Open: true}
	}
	for id := range (m.Panel &^ N1 &^ N2).all {
		if q.Open && (s.Nodes[id].Quiet >= m.Short || m.Flaw == NoConsent) {
			steps.Add(s, true, "%v says yes", id).Question.Consent = 1 << id
		}
	}
	mayAsk := named.Has(asker) || named != 0 && m.Flaw == StrangerExpires
	if mayAsk && silent && (q.Consent&named != 0 || q.Consent != 0 && m.Flaw == StrangerConsents) {
		steps.Add(s, true, "n2 gets the consent, and sends an expiry").Record.Expiring = true
	}
}
