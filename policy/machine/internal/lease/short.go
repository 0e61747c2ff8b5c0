package lease

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/status"
)

// How does a node keep a short lease? Its record still promises Lease.TTL, but the field Pair lets two witnesses together
// expire the session after Lease.Short (pair.go). So the node needs answers from all witnesses but one. It keeps its apps
// if a witness dies together with the store's leader, and the election has the time of the long lease.
//
// While apps run, a deadline can't be taken back, because wardens and the kernel hold copies. So the node keeps its deadline
// near wherever the short lease could act, also while a witness is down. It writes Pair only when the deadline is near.

// short is what the writes since the last acknowledged one have promised. The store may have any of them.
type short struct {
	near   bool      // the latest write has found no obstacle
	latest []Witness // of the latest write, if that has Pair
	needed witnesses // of all these writes that have Pair
}

func (s *short) noteWrite(near bool, paired []Witness) {
	s.near, s.latest, s.needed = near, paired, s.needed.with(paired)
}

func (s *short) noteAcknowledged() { s.needed = s.needed.only(s.latest) }

// binds reports whether the deadline must stay within Lease.ShortFence.
func (s *short) binds() bool { return s.near || len(s.needed) > 0 }

// from returns the moment from which the short lease counts: no two witnesses have been silent since an earlier one.
func (s *short) from(now, acked Moment) Moment {
	if len(s.needed) == 0 {
		return now
	}
	if allButOne := slices.SortedFunc(slices.Values(s.needed), byAnswer)[1].answered; allButOne.At > acked.At {
		return allButOne
	}
	return acked
}

// farIntervalMax is a little above the interval of a short lease of 3 s. A longer lease then has more pulses to spare.
const farIntervalMax = 550 * time.Millisecond

// shortInterval is the time between two pulses under a short lease.
func shortInterval(t policy.Lease) time.Duration {
	if t.FarPulses {
		return min(t.ShortFence()/5, farIntervalMax)
	}
	return min(t.ShortFence()/6, t.Heartbeat)
}

// obstacle is a lasting reason why a short lease can't act, or would kill healthy apps.
type obstacle string

const (
	fewVoters  obstacle = "a short lease needs three voters"
	fewNodes   obstacle = "a short lease needs three nodes in the lists of the apps"
	noVoter    obstacle = "only voters can have a short lease, because other nodes need seconds to leave a lost server"
	newVoter   obstacle = "a new voter uses the server of another voter until you restart it"
	oneServer  obstacle = "a short lease needs three NATS servers that hold the records, and a way to two of them without a leaf node"
	othersLong obstacle = "the files of other nodes set no short lease"
)

func (p Panel) obstacle() obstacle {
	others := p.Size
	if p.HasSelf {
		others--
	}
	switch {
	case p.AreVoters && p.Size < 3:
		return fewVoters
	case p.AreVoters && !p.HasSelf:
		return noVoter
	case p.AreVoters && p.Exposed:
		return newVoter
	case p.Exposed:
		return oneServer
	case p.Size < 3:
		return fewNodes
	case others-len(p.Long) < 2:
		return othersLong
	}
	return ""
}

// hasPair reports whether two witnesses are ready that would use a short lease.
func (p Panel) hasPair() bool {
	count := 0
	for _, w := range p.Ready {
		if !slices.Contains(p.Long, w.Name) {
			count++
		}
	}
	return count >= 2 && p.suffices()
}

// planShort says whether a write that leaves now keeps the deadline near, and whether it has Pair.
func (l *State) planShort(now clock.Instant, p Panel) (near, pair bool) {
	near = l.terms.Short > 0 && p.obstacle() == ""
	return near, near && p.hasPair() && l.Valid(now) && l.session.deadline.At <= now.Add(l.terms.ShortFence())
}

// shortNeedsWrite reports whether a renewal should leave at once: it would change the promise, or answers are missing.
func (l *State) shortNeedsWrite(now Moment, p Panel) bool {
	s := &l.session
	near, pair := l.planShort(now.At, p)
	starves := len(s.short.needed) > 0 && now.At.Sub(s.short.from(now, s.acked).At) > l.terms.ShortFence()/2
	return starves || near != s.short.near || pair != (s.short.latest != nil)
}

// WhyLong says why the short lease of this node does not hold. It returns "" if it holds, or if none is set.
func (l *State) WhyLong(p Panel) string {
	switch why := p.obstacle(); {
	case l.terms.Short == 0 || l.session.short.latest != nil:
		return ""
	case why == othersLong && len(p.Long) > 0:
		return fmt.Sprintf("%s (%s)", why, status.Join(p.Long, ", "))
	case why != "" || !p.hasPair():
		return cmp.Or(string(why), "a short lease needs two other nodes as witnesses, and too few are up")
	}
	return "the short lease begins when the present lease has run down"
}
