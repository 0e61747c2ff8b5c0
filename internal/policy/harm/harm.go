// Package harm has the rules that keep a freeze from being worse than a kill.
//
// The kernel keeps the connections, ports and locks of a frozen app. In a pause of the whole network, nobody misses them.
// But a node that has lost only its cluster may have a successor that needs them. The node can't ask for that successor.
// So it asks who still answers: if another machine does, and most NATS servers don't, the node is cut off and kills the app.
//
// A server answers as soon as the network is back, long before it has a quorum. So the end of a pause does not look like a cut.
package harm

import "time"

// Step is what a node with frozen apps does next. The zero value is the first step.
type Step int

// The steps.
const (
	AskMachines Step = iota // does any other machine answer?
	AskServers              // do enough NATS servers answer?
	AskAgain                // does a machine still answer, or has another pause silenced the servers?
	Report                  // the node is cut off
)

// How long a question waits for its answer. After a pause, ARP may find a server a second later than another machine.
// A successor starts after the freeze, and should have everything for itself 3 s later.
const (
	MachinesMax = 500 * time.Millisecond
	ServersMax  = 2 * time.Second
)

// Fresh is how long a packet from another machine counts as its answer. The wait for the servers outlasts it.
const Fresh = time.Second

// FreshAfter leaves out the packets from before the pause, which with a short lease has begun less than Fresh before the freeze.
// Otherwise a pause that ends with the wait for the servers would look like a cut.
func FreshAfter(frozenFor time.Duration) time.Duration { return min(frozenFor+Fresh/5, Fresh) }

// Next returns the step that follows the result of this one.
func (s Step) Next(answered bool) Step {
	switch {
	case s == AskServers && !answered:
		return AskAgain
	case s == AskAgain && answered:
		return Report
	case s == Report, answered:
		return AskServers
	}
	return AskMachines
}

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
