// Package voterchange explores changes of the voters. It runs the real function voters.Next against a
// small JetStream whose servers may die at any step, and whose answers can't be trusted.
package voterchange

import (
	"math/bits"
	"slices"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
	"github.com/regent/regent/tests/model"
)

// Set has one bit for each server.
type Set uint8

var servers = []node.Name{"a@h", "b@h", "c@h", "d@h", "e@h"}

func (s Set) count() int { return bits.OnesCount8(uint8(s)) }

func (s Set) each(yield func(Set) bool) {
	for ; s != 0 && yield(s&-s); s &= s - 1 {
	}
}

func (s Set) names() (names []node.Name) {
	for one := range s.each {
		names = append(names, servers[bits.TrailingZeros8(uint8(one))])
	}
	return names
}

func setOf(names ...node.Name) (s Set) {
	for _, n := range names {
		s |= 1 << slices.Index(servers, n)
	}
	return s
}

// Flaw is a mistake that the exploration must find.
type Flaw string

// The flaws.
const (
	IgnoresApps     Flaw = "looks only at the cluster's own streams"
	TrustsEvacuate  Flaw = "removes a voter without looking where its copies are"
	RemovesOnlyCopy Flaw = "removes a dead voter whatever it holds"
	IgnoresJoining  Flaw = "evacuates before the new voters have reported their space"
)

// Model is one change of the voters. The app has one stream.
type Model struct {
	From, To Set
	App      Set // the servers of the app's stream
	Lost     Set // dead for good
	Dropped  Set // new voters that were replaced before they had joined
	Deaths   uint8
	Flaw     Flaw
}

// State is the roster and JetStream.
type State struct {
	seats, members, up Set
	joining            Set // members that have not reported their space, and so get no copies
	done               bool
	dropped            bool // an evacuation has dropped a copy that another member could have taken
	deaths             uint8
	streams            [2]stream // the records, and the app's stream
}

type stream struct {
	replicas int8
	holders  Set
	desired  Set // the holders after a move; 0: there is no move
	latest   Set // the servers that have the last acknowledged write
}

// First implements model.System.
func (m *Model) First() State {
	s := State{seats: m.From | m.To | m.Dropped, members: m.From, up: (m.From | m.To) &^ m.Lost}
	for i, at := range []Set{m.From, m.App} {
		s.streams[i] = stream{replicas: int8(at.count()), holders: at, latest: at}
	}
	return s
}

// Broken implements model.System.
func (m *Model) Broken(s *State) string {
	for _, st := range s.streams {
		if st.latest&st.holders&s.members&s.seats == 0 {
			return "an acknowledged write is lost"
		}
	}
	if s.dropped {
		return "a copy is dropped instead of moved"
	}
	if s.done && (s.members != m.To || s.seats != m.To || s.streams[0].holders != m.To) {
		return "the change is reported as done too early"
	}
	return ""
}

// Settled implements model.System.
func (m *Model) Settled(s *State) bool { return s.done }

func majority(of, up Set) bool { return 2*(of&up).count() > of.count() }

// Next implements model.System.
func (m *Model) Next(s *State, steps *model.Steps[State]) {
	if s.done {
		return
	}
	for n := range (s.seats &^ m.Lost).each {
		switch {
		case s.up&n == 0:
			steps.Add(s, true, "%v comes back", n.names()).up |= n
		case s.deaths < m.Deaths:
			next := steps.Add(s, false, "%v dies", n.names())
			next.up, next.deaths = s.up&^n, s.deaths+1
		}
	}
	for i := range s.streams {
		m.replicate(s, i, steps)
	}
	if !majority(s.members, s.up) {
		return
	}
	for n := range (m.To & s.up &^ s.members).each {
		next := steps.Add(s, true, "%v joins", n.names())
		next.members, next.joining = s.members|n, s.joining|n
	}
	for n := range (s.joining & s.up).each {
		steps.Add(s, true, "%v reports its space", n.names()).joining &^= n
	}
	m.act(s, steps)
}

// replicate adds what JetStream does with a stream by itself.
func (m *Model) replicate(s *State, i int, steps *model.Steps[State]) {
	st := s.streams[i]
	if !majority(st.holders, s.up) || st.latest&st.holders&s.up == 0 {
		return
	}
	for slow := range st.holders.each {
		if fast := st.latest & st.holders & s.up &^ slow; majority(st.holders, fast) {
			steps.Add(s, false, "a write to stream %d misses %v", i, slow.names()).streams[i].latest = fast
		}
	}
	for n := range ((st.holders | st.desired) & s.up &^ (st.latest & st.holders)).each {
		next := &steps.Add(s, true, "%v catches up with stream %d", n.names(), i).streams[i]
		next.latest, next.holders = st.latest|n, st.holders|n
	}
	if st.desired != 0 && st.desired&^(st.latest&st.holders) == 0 && majority(s.members, s.up) {
		steps.Add(s, true, "stream %d has moved", i).streams[i] = stream{replicas: st.replicas, holders: st.desired, latest: st.desired}
	}
}

// act adds the step that voters.Next asks for.
func (m *Model) act(s *State, steps *model.Steps[State]) {
	r := voters.Roster{Voters: m.From.names(), Want: m.To.names()}
	for _, n := range s.seats.names() {
		r.Seats = append(r.Seats, voters.Seat{Node: n})
	}
	seen := voters.State{Leader: "some", Members: s.members.names(), Joining: s.joining.names(), Up: s.up.names()}
	for i, st := range s.streams {
		if i == 0 || m.Flaw != IgnoresApps {
			seen.Streams = append(seen.Streams, voters.Stream{
				Own: i == 0, Replicas: int(st.replicas), Placed: (st.holders | st.desired).names(), Holders: st.holders.names(),
				Complete: (st.latest & s.up).names(), Moving: st.desired != 0,
			})
		}
	}
	if m.Flaw == RemovesOnlyCopy {
		r.Abandoned = r.Voters
	}
	if m.Flaw == IgnoresJoining {
		seen.Joining = nil
	}
	step := voters.Next(r, seen)
	if m.Flaw == TrustsEvacuate && step.Action == voters.Evacuate {
		step.Action = voters.Remove
	}
	next, candidates := steps.Add(s, true, "%s", step.Why), s.members&s.up&^s.joining
	switch step.Action {
	case voters.Resize:
		next.streams[0].replicas = int8(m.To.count())
		next.streams[0].move(0, candidates)
	case voters.Evacuate, voters.Remove:
		n := setOf(step.Node)
		for i := range next.streams {
			st := &next.streams[i]
			if (st.holders|st.desired)&n != 0 {
				st.move(n, candidates)
				next.dropped = next.dropped || step.Action == voters.Evacuate && st.desired.count() < min(int(st.replicas), s.members.count()-1)
			}
			if step.Action == voters.Remove {
				st.holders, next.members = st.holders&^n, s.members&^n
			}
		}
	case voters.Refill:
		for i := range next.streams {
			next.streams[i].move(0, candidates)
		}
	case voters.Dismiss:
		next.seats = setOf(r.After(step).Seated()...)
		next.up &= next.seats
	case voters.Finish:
		next.done = true
	}
}

// move chooses new servers for a stream. Like JetStream, it does not know which voters are leaving.
func (st *stream) move(avoid, candidates Set) {
	if st.desired == 0 {
		st.desired = st.holders
	}
	st.desired &^= avoid
	for n := range (candidates &^ avoid).each {
		if st.desired.count() < int(st.replicas) {
			st.desired |= n
		}
	}
	for st.desired.count() > int(st.replicas) {
		st.desired &= st.desired - 1
	}
}
