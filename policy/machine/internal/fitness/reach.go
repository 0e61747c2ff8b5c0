package fitness

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/status"
)

// Could clients reach the app's addresses on this node? Silence alone proves nothing, because the network may be
// empty. So a node fails only in comparison with another living node, and the best node always passes.

type reach struct {
	found policy.ReachFinding
	known bool

	standing  status.Standing
	confirmed bool // the finding is a fault, even if no node does better
	cutOff    bool // the router is silent here, and has meanwhile kept answering another node
	leaveAt   clock.Instant
	owned     bool // this node had the app when it began to fail
	damping   time.Duration
	returnAt  clock.Instant
}

// An owner waits before it leaves, because the nodes notice a shared fault, and its end, at different moments.
// A link that is down shows at once, but silence has already lasted for a while.
const leaveSilentAfter, leaveDownAfter = 1500 * time.Millisecond, 2500 * time.Millisecond

// Peer is what another living node says about the app's addresses.
type Peer struct {
	policy.Reach
	Listed, Owner bool
}

// Sum adds the addresses of two apps. A group moves as a whole, so nodes compare its sum.
func Sum(a, b policy.Reach) policy.Reach {
	return policy.Reach{
		Answered: a.Answered + b.Answered, Quiet: a.Quiet + b.Quiet, Lost: a.Lost + b.Lost, Down: a.Down + b.Down,
		RouterAnswers: a.RouterAnswers + b.RouterAnswers, RouterSilent: a.RouterSilent + b.RouterSilent,
	}
}

// Probed takes a new finding. Compare must follow.
func (s *State) Probed(f policy.ReachFinding) {
	f.Why = status.OneLine(f.Why)
	s.reach.found, s.reach.known = f, true
}

// Reach returns what this node tells the others.
func (s *State) Reach() policy.Reach { return s.reach.found.Reach }

// DependsOnPeers reports whether the result of Compare can change without a new finding.
func (s *State) DependsOnPeers() bool { return !s.reach.known || s.reach.found.Why != "" }

// DropReach is called when the app has no addresses any more.
func (s *State) DropReach() { s.reach = reach{} }

// Compare decides whether this node may have the addresses, and reports whether anything has changed.
// own and peers cover the app's whole group.
func (s *State) Compare(now clock.Instant, own policy.Reach, peers []Peer, owner bool) (changed bool) {
	r, before := &s.reach, s.reach
	lacksRouter := slices.ContainsFunc(peers, func(p Peer) bool { return p.hasMoreRouters(own) })
	r.confirmed = r.found.Certain || lacksRouter || r.found.Lost > 0 && slices.ContainsFunc(peers, func(p Peer) bool { return p.Answered+p.Quiet+p.Lost > 0 })
	failed := r.standing == status.StandingIneligible
	r.cutOff = own.RouterSilent > 0 && (r.cutOff || lacksRouter && failed && now >= r.leaveAt)
	switch {
	case !slices.ContainsFunc(peers, func(p Peer) bool { return r.yieldsTo(p, own) }):
		if r.standing = ""; failed {
			r.delayReturn(now)
		}
	case !r.known:
		r.standing = status.StandingUnchecked
	case !failed:
		r.standing, r.owned, r.leaveAt = status.StandingIneligible, owner, now.Add(leaveSilentAfter)
		if own.Down > 0 {
			r.leaveAt = now.Add(leaveDownAfter)
		}
	}
	return *r != before
}

// CompareAt returns a time at which the result of Compare can change without news.
func (s *State) CompareAt() clock.Instant { return s.reach.leaveAt }

func (p Peer) hasMoreRouters(own policy.Reach) bool {
	return p.RouterAnswers > own.RouterAnswers && p.RouterSilent < own.RouterSilent
}

// yieldsTo reports whether the peer is a reason to keep the app from this node.
// Without an owner, the peer must be strictly better, so nodes never wait for each other.
func (r *reach) yieldsTo(p Peer, own policy.Reach) bool {
	switch {
	case p.Owner && own.Down > 0:
		return true
	case p.Owner && r.cutOff && p.Answered >= own.Answered: // a restart of the router does not repair this node's uplink
		return true
	case !p.Listed || p.Down > 0:
		return false
	case !r.known:
		return p.Answered+p.Lost > 0
	case own.Down > 0:
		return true
	case p.Lost > 0: // a move from one silent node to another would only stop the app
		return p.Owner && own.Quiet+own.Lost > 0 && own.Answered <= p.Answered
	case p.Answered == own.Answered:
		return p.hasMoreRouters(own)
	}
	return p.Answered > own.Answered && p.Quiet < own.Quiet+own.Lost
}

// delayReturn doubles the wait after each fault that has cost this node the app. Leaving is never delayed.
func (r *reach) delayReturn(now clock.Instant) {
	if r.leaveAt.Sub(r.returnAt) > dampingMax {
		r.damping = 0
	}
	if r.owned && now >= r.leaveAt {
		r.damping = min(max(2*r.damping, dampingMin), dampingMax)
	}
	r.returnAt = now.Add(max(r.damping, dampingMin))
}

func (r *reach) endWaits() { r.damping, r.returnAt = 0, 0 }

// ReachStanding returns "" unless the network keeps the app from this node.
func (s *State) ReachStanding() status.Standing { return s.reach.standing }

// WhyUnreachable returns "" unless there is evidence that clients can't reach this node.
func (s *State) WhyUnreachable() string {
	if s.reach.standing == "" && !s.reach.confirmed {
		return ""
	}
	return s.reach.found.Why
}
