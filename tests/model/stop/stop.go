// Package stop models an operator's stop of the whole cluster, while a node boots with --start.
//
// Node n1 writes the stop as an order, and then into the app's record. Node n2 wants to run the app. It sees
// the store's writes in order, but with a delay. It may also read the app's record directly, which is
// always current. Both nodes change the record by compare-and-set.
package stop

import "github.com/regent/regent/tests/model"

// Flaw is a wrong version of the protocol.
type Flaw string

// The flaws that the model must detect.
const (
	IgnoresSerial Flaw = "a node starts the app although the record names an order that it has not read"
	SkipsWrite    Flaw = "the stop is not written into a record that says stopped already"
	AnswersEarly  Flaw = "the stop is done although the record has an owner"
)

// Model is the protocol, with at most one flaw.
type Model struct{ Flaw Flaw }

// record is the app's record.
type record struct {
	rev                  int
	wanted, owned, marks bool // marks: it has the serial of the order
}

// State is the state of the store and both nodes.
type State struct {
	written  int // the revision of the store
	orderRev int // 0: the order is not written yet
	record   record

	mirror int    // n2 has seen the writes up to this revision
	known  record // n2's copy of the record
	runs   bool
	done   bool // n1 has answered the operator
}

// First implements model.System. The app is stopped, but no order says so.
func (*Model) First() State { return State{} }

// Next implements model.System.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	write := func(r record, words string) *State {
		to := steps.Add(s, true, "%s", words)
		to.written++
		r.rev = to.written
		to.record = r
		return to
	}
	carriedOut := s.record.marks || m.Flaw == SkipsWrite && !s.record.wanted
	switch {
	case s.orderRev == 0:
		to := steps.Add(s, true, "n1 writes the order")
		to.written++
		to.orderRev = to.written
	case !carriedOut:
		write(record{owned: s.record.owned, marks: true}, "n1 writes the stop into the record")
	case !s.done && !s.record.wanted && (!s.record.owned || m.Flaw == AnswersEarly):
		steps.Add(s, true, "n1 tells the operator that the app is stopped").done = true
	}
	if s.mirror < s.written {
		steps.Add(s, true, "n2 sees the next write").mirror++
	}
	if s.known != s.record {
		steps.Add(s, true, "n2 reads the record").known = s.record
		return // a write of n2 would be refused
	}
	next, seesOrder := s.known, s.orderRev > 0 && s.mirror >= s.orderRev
	switch {
	case s.runs && (seesOrder || !s.known.wanted):
		next.owned = false
		write(next, "n2 stops the app, and releases it").runs = false
	case seesOrder || s.runs:
	case s.known.wanted:
		next.owned = true
		write(next, "n2 claims the app, and starts it").runs = true
	case !s.known.marks || m.Flaw == IgnoresSerial:
		next.wanted = true
		write(next, "n2 writes that the app should run")
	}
}

// Broken implements model.System.
func (*Model) Broken(s *State) string {
	if s.done && s.runs {
		return "the app runs after its stop was confirmed"
	}
	return ""
}

// Settled implements model.System.
func (*Model) Settled(s *State) bool { return s.done }
