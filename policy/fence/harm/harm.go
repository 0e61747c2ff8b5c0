// Package harm (not for users) has the rules that keep a freeze from being worse than a kill.
//
// The kernel keeps the connections, ports and locks of a frozen app. In a pause of the whole network, nobody misses them.
// But a node that has lost only its cluster may have a successor that needs them. The node can't ask for that successor.
// So it asks who still answers: if another machine does, and most NATS servers don't, the node is cut off and kills the app.
//
// A server answers as soon as the network is back, long before it has a quorum. So the end of a pause does not look like a cut.
// But a short gap between two pauses may let only a machine through. So the machines must answer during the whole wait.
package harm

import "time"

// Answer is the best sign of any other machine during one question.
type Answer int

// The answers, from the worst to the best.
const (
	Silent    Answer = iota
	Overheard        // a machine has sent a packet within Fresh, but none replies: a firewall hides it, or a pause has just begun
	Replied          // the network works at this moment
)

const (
	// MachinesMax is how long the node waits for a machine's reply, and how often it asks.
	MachinesMax = 500 * time.Millisecond

	// ServersMax is how long the servers may be silent while machines answer. After a pause, ARP may find a server a second
	// later than another machine, or two if one request is lost. A successor should have the ports 3 s after the freeze.
	ServersMax = 2400 * time.Millisecond

	// Fresh is how long a packet from another machine counts as its answer. The wait for the servers outlasts it.
	Fresh = time.Second

	// returnsMax is how many pauses in a row the node believes in. A rare client behind a firewall looks like an endless
	// series of pauses, and so does a network that loses many packets. They must not hide a cut for ever.
	returnsMax = 4
)

// Suspicion decides whether a node with frozen apps is cut off. Its times count from any fixed moment.
// The zero value has heard nothing.
type Suspicion struct {
	last    Answer
	rising  bool          // the latest change of the answer was for the better
	returns int           // how often the machines have come back since the servers answered
	since   time.Duration // the start of the wait for the servers
	askTill time.Duration // the servers are asked until then, even if no machine answers
}

// NoteMachines takes the answer to the question that began at the given time.
func (s *Suspicion) NoteMachines(answer Answer, asked time.Duration) {
	if answer != Silent {
		s.askTill = asked + ServersMax
	}
	if answer == s.last || s.isLastWait() {
		return
	}
	// Any change may be the start or the end of a pause, in which the servers had no chance.
	s.since = asked
	better := answer > s.last
	if better && !s.rising {
		s.returns++
	}
	s.rising = better
	s.last = answer
}

// isLastWait reports whether only the servers can still end the suspicion.
func (s *Suspicion) isLastWait() bool { return s.returns >= returnsMax }

// Restart begins a new wait. The node calls it when enough servers have answered, and after it has reported a cut.
func (s *Suspicion) Restart(at time.Duration) {
	s.since = max(s.since, at)
	s.returns = 0
}

// AsksServers reports whether the node should ask its servers. In the depth of a pause it asks only the machines.
func (s *Suspicion) AsksServers(now time.Duration) bool { return now < s.askTill }

// Insists reports whether the next question repeats its ping to the machines that were overheard. Short gaps between
// pauses could otherwise fall between the pings, and look like a cut behind a firewall.
func (s *Suspicion) Insists() bool { return s.last == Overheard }

// IsCutOff reports whether the servers have had their time.
func (s *Suspicion) IsCutOff(now time.Duration) bool {
	return s.last != Silent && now-s.since >= ServersMax
}

// FreshAfter leaves out the packets from before the pause, which with a short lease has begun less than Fresh before the freeze.
// Otherwise a pause that ends with the wait for the servers would look like a cut.
func FreshAfter(frozenFor time.Duration) time.Duration { return min(frozenFor+Fresh/5, Fresh) }

// Servers is what a node knows of its NATS servers.
type Servers struct {
	Listed    int  // the voters, or the largest known size of an external NATS
	External  bool // the list may lack servers, or name one twice
	Clustered bool // the external NATS has more than one server
}

// Enough returns how many different servers must answer. One of them then belongs to any quorum, and tells the node of a successor.
func (s Servers) Enough() int {
	most := s.Listed/2 + 1
	switch {
	case !s.External:
		return most
	case s.Clustered:
		return max(most, 2)
	}
	return 1
}

// Aftermath is how long after a thaw the end of a program counts as an effect of the freeze. Many programs exit with 0 when
// their session has timed out, and notice that only at their next ping. NATS clients send one every two minutes.
const Aftermath = 150 * time.Second
