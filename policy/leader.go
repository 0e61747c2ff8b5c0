package policy

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
)

// BetterLeader says whether the leader of the store should hand over, and to which of its followers.
// The map counts the apps of each node. The voter with the fewest apps should lead. Then the most
// common failure, the death of a node with apps, needs no election.
func BetterLeader(leader node.Name, followers []node.Name, owned map[node.Name]int) (best node.Name, better bool) {
	if len(followers) == 0 {
		return "", false
	}
	best = slices.MinFunc(followers, func(a, b node.Name) int {
		return cmp.Or(cmp.Compare(owned[a], owned[b]), cmp.Compare(a, b))
	})
	return best, owned[best] < owned[leader]
}

// RenewalOverdue reports whether a renewal of the lease should have had its answer by now. untilKill is the time until
// the node would have to kill its apps without pulses.
func (l Lease) RenewalOverdue(untilKill time.Duration) bool {
	return untilKill < l.Fence()-l.Renew-l.Request/2
}

// LeaderStuck reports whether a node whose lease renewals get no answer should ask for a new leader of
// the store. untilKill is as in RenewalOverdue. The result is false soon after an
// election: the new leader is not the cause, and all leases would run out during a second election.
func (l Lease) LeaderStuck(untilKill, sinceElection time.Duration) bool {
	return untilKill < l.Fence()/3 && sinceElection > l.Fence()/2
}

// LeaderBusy reports whether a watch goes on although the leader has not answered its question. A leader that still sends changes is only
// busy: it answers after all reads, and one more snapshot would keep it busy. But only the answer shows removed keys, so the
// trust ends after twelve checks. silent is the time since the last answer, and check the interval between questions.
func LeaderBusy(sendsChanges bool, silent, check time.Duration) bool {
	return sendsChanges && silent <= 12*check
}
