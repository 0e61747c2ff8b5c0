package candidate

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Candidates find one another with Hello. That decides who claims first, and who is refused. If a Hello is
// lost, another candidate may run the command, but never a second one.

const (
	helloEvery  = 5 * time.Second
	forgetAfter = 12 * time.Second       // a candidate that is silent for this long is gone
	answerMax   = 500 * time.Millisecond // how long the answer to a Hello may take
	turn        = 100 * time.Millisecond // how long a better candidate gets for its claim

	rivalsMax = 1000 // candidates that one candidate remembers
	listedMax = 20   // standbys in the record
)

type rivals struct {
	known   []rival
	changed bool // the record does not list the current standbys

	helloAt  time.Duration // when the next Hello is due; 0: now
	saidAt   time.Duration
	withText bool // the next Hello has the command
}

type rival struct {
	Hello
	born, heardAt time.Duration
}

// compare orders candidates: the highest priority first, and then the oldest.
func compare(a, b rival) int {
	return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.born, b.born))
}

func (m *Machine) isBetter(r rival) bool {
	return !r.Refused && compare(r, rival{Hello: Hello{Priority: m.Priority}, born: m.born}) < 0
}

func (m *Machine) heard(h Hello) {
	all := &m.rivals
	r := rival{Hello: h, born: m.now.Boot - time.Duration(h.Age), heardAt: m.now.Boot}
	i := slices.IndexFunc(all.known, func(k rival) bool { return k.Process == h.Process })
	if m.runs() && h.Command != m.commandHash() && (h.Leaving && h.Text != "" || h.Refused && i < 0) {
		m.warn("%s: refused %s, which has another command: %s", m.Name, h.Node, status.OneLine(cmp.Or(h.Text, h.Shown)))
	}
	if h.Refused && m.refusal == nil && !h.Leaving { // it asks who is left
		m.answerSoon()
	}
	switch {
	case h.Process == m.Process:
	case m.conflicts(h):
		m.heardConflict(r)
	case i >= 0 && h.Leaving:
		all.known, all.changed = slices.Delete(all.known, i, i+1), true
	case i >= 0 && h.Age < all.known[i].Age: // a later Hello has overtaken this one
	case i >= 0:
		all.changed = all.changed || all.known[i].Refused != h.Refused || all.known[i].Shown != h.Shown
		all.known[i] = r // a late Hello makes its sender seem younger, so the next one must correct that
	case !h.Leaving && len(all.known) < rivalsMax:
		all.known, all.changed = append(all.known, r), true
		m.answerSoon()
	}
}

// answerSoon sends one Hello for all candidates that have arrived in a short time.
func (m *Machine) answerSoon() { m.rivals.helloAt = min(m.rivals.helloAt, m.rivals.saidAt+turn) }

func (m *Machine) hello() Hello {
	h := Hello{Node: m.Self, Process: m.Process, Priority: m.Priority, Age: policy.Duration(m.now.Boot - m.born), Command: m.commandHash(), Runs: m.runs()}
	h.NewCommand, h.Refused = m.NewCommand, m.refusal != nil
	if m.Replica != nil {
		h.Replica = m.Replica.id
	}
	if h.Refused || m.mixed() {
		h.Shown = shown(m.Command)
	}
	if m.rivals.withText && !h.Refused {
		h.Text = m.Command[:min(len(m.Command), textMax)]
	}
	return h
}

func (m *Machine) sayHello() {
	all := &m.rivals
	before := len(all.known)
	all.known = slices.DeleteFunc(all.known, func(r rival) bool { return m.now.Boot-r.heardAt > forgetAfter })
	all.changed = all.changed || len(all.known) < before
	if m.view.bucket != "" && m.reached(all.helloAt) { // not earlier: most candidates of cron end after their first Look
		m.do(m.hello())
		all.saidAt, all.helloAt, all.withText = m.now.Boot, m.now.Boot+helloEvery, false
	}
}

func (m *Machine) sayGoodbye() {
	if m.rivals.saidAt != 0 {
		h := m.hello()
		h.Leaving = true
		m.do(h)
	}
}

// myTurn reports whether this candidate may claim a record that has been free since the given time. The best
// candidate claims at once. If it does not, the others say that they live, and the best of those claims.
func (m *Machine) myTurn(free time.Duration) bool {
	if m.Replica != nil {
		return m.myShare()
	}
	all := &m.rivals
	if last := m.view.Record; last != nil { // the last owner has ended or failed
		all.known = slices.DeleteFunc(all.known, func(r rival) bool { return r.Process == last.Process })
	}
	better := func(since time.Duration) bool {
		return slices.ContainsFunc(all.known, func(r rival) bool { return m.isBetter(r) && r.heardAt >= since })
	}
	if !better(0) {
		return true
	}
	if m.reached(free+turn) && all.saidAt < free+turn {
		all.helloAt = 0
	}
	return m.reached(free+2*turn) && !better(free) || m.reached(free+4*turn)
}

// listStandbys returns the other candidates for the record, the best first.
func (m *Machine) listStandbys() (list []Standby) {
	m.rivals.changed = false
	slices.SortStableFunc(m.rivals.known, compare)
	for _, r := range m.rivals.known[:min(len(m.rivals.known), listedMax)] {
		s := Standby{Node: r.Node, Priority: r.Priority, Refused: r.Refused}
		if r.Command != m.commandHash() {
			s.Command = r.Command
		}
		list = append(list, s)
	}
	return list
}
