package voters

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// When does a node connect to another server? If its own server answers, but can't reach the records. On such
// a server, a node sees no changes of the records. It can renew its lease through another server, but can't get a new one.

// DoubtsServer reports whether the node should probe its server. A connection inside the process stays where it is.
// The fence is as in Leadership.
func DoubtsServer(inProcess bool, st *machine.Status, lease policy.Lease, fence, now machine.Instant) bool {
	return !inProcess && (st.DoubtsServer || fence > 0 && lease.RenewalOverdue(fence.Sub(now)))
}

// Probe is one question to a server.
type Probe struct {
	Read    bool // read a record; false: ping
	Other   bool // ask another server; false: the node's own
	Within  time.Duration
	Answers bool // the result that speaks for a move
}

// MoveProbes returns the probes in their order. The node moves only if each result speaks for that. It asks both servers
// twice. Otherwise the end of an election, or a store that is slow everywhere, could move hundreds of nodes.
func MoveProbes(lease policy.Lease) []Probe {
	ping := Probe{Within: lease.Request / 2, Answers: true} // a slow link delays pings too
	noRead := Probe{Read: true, Within: lease.Request}
	return []Probe{
		ping, noRead, {Read: true, Other: true, Within: lease.Request, Answers: true},
		ping, noRead, {Read: true, Other: true, Within: lease.Request / 2, Answers: true},
	}
}
