package voters

import (
	"math"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// When does a node ask for another leader of the records?

// Leadership is what a node knows about the leader of the records.
type Leadership struct {
	Leader     node.Name
	Arbiter    node.Name     // it may have a slow disk or link, so it leads only if no other voter can
	Handovers  Handovers     // of this node
	Led        time.Duration // for how long; 0: unknown
	Followers  []Follower
	Status     *machine.Status
	Singletons []candidate.Stored
	Fence      machine.Instant // when the node would have to kill its apps without pulses; 0: it has no lease
}

// Handovers limits how often the arbiter gives up the lead: four times in a row, and then once in handoverPause.
// A voter whose file names another arbiter hands the lead back each time.
type Handovers struct{ paidAt machine.Instant }

const handoverPause = 15 * time.Minute

// Add counts one more.
func (h *Handovers) Add(now machine.Instant) { h.paidAt = max(h.paidAt, now).Add(handoverPause) }

// Follower is another voter, as the leader sees it.
type Follower struct {
	Node             node.Name
	Current, Offline bool
}

// LeaderChange says why the leader should step down.
type LeaderChange string

// The results of ChangeLeader.
const (
	KeepLeader  LeaderChange = "keep"
	LeaderOwns  LeaderChange = "owns apps" // hand over only if the successor says that its copy is complete
	LeaderStuck LeaderChange = "stuck"
)

// MayChangeLeader reports whether it is worth asking the leader about itself. If not, ChangeLeader would keep any leader.
// A renewal is overdue well before the leader counts as stuck, so the answer has time to arrive.
func (r Roster) MayChangeLeader(l Leadership, lease policy.Lease, now machine.Instant) bool {
	self := l.Status.Node
	return slices.Contains(r.Seated(), self) && l.owned()[self] > 0 || l.Fence != 0 && lease.RenewalOverdue(l.Fence.Sub(now))
}

// ChangeLeader replaces a leader that owns apps, is the arbiter, or does not answer. Without a successor, any voter may lead.
func (r Roster) ChangeLeader(l Leadership, lease policy.Lease, now machine.Instant) (_ LeaderChange, successor node.Name) {
	if l.Arbiter == l.Status.Node && l.Handovers.paidAt.Sub(now) > 3*handoverPause {
		l.Arbiter = ""
	}
	var fit []node.Name
	for _, f := range l.Followers {
		if l.Leader == l.Status.Node && f.Current && !f.Offline { // only the leader itself chooses a successor
			fit = append(fit, f.Node)
		}
	}
	switch to, better := policy.BetterLeader(l.Status.Node, fit, l.owned()); {
	case better && !r.Changing(): // a change of the voters chooses the leader itself
		return LeaderOwns, to
	case !better && l.Fence > 0 && lease.LeaderStuck(l.Fence.Sub(now), l.Led):
		return LeaderStuck, to
	}
	return KeepLeader, ""
}

func (l Leadership) owned() map[node.Name]int {
	owned := map[node.Name]int{}
	for _, a := range l.Status.Apps {
		owned[a.Node]++
	}
	for _, s := range l.Singletons { // with "regent run --peers", the owner and its voter are one process
		for _, n := range l.Status.Nodes {
			if s.Active() && s.Record.Owner.Base() == candidate.NameOf(n.PID, n.Host).Base() {
				owned[n.Name]++
			}
		}
	}
	owned[l.Arbiter] = math.MaxInt
	return owned
}
