package disk

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/machine/internal/sorted"
)

// Memory is what a node keeps on disk: the bucket it trusts, and the highest epochs. So no epoch is
// given twice, even if the bucket is lost or the node restarts. Longest is the longest lease seen
// in that bucket: if the bucket is lost, an old instance may run that long.
type Memory struct {
	Longest  time.Duration // 0: none was longer than this node's own
	Identity policy.Identity
	Seq      policy.Revision // highest revision seen in that bucket
	Apps     []AppMemory     // sorted by app
	Permits  []PermitMemory  // sorted by app: permissions that survive a restart
}

// PermitMemory is this node's persisted permission for one app.
type PermitMemory struct {
	App       policy.App `json:"app"`
	Permitted bool       `json:"permitted"`
}

// AppMemory holds the epochs of one app. Seen is the highest epoch that was read in a record or
// acknowledged. Allotted is the highest epoch that may have been given, acknowledged or not.
type AppMemory struct {
	App      policy.App   `json:"app"`
	Seen     policy.Epoch `json:"seen"`
	Allotted policy.Epoch `json:"allotted"`
}

func (mem Memory) clone() Memory {
	mem.Apps, mem.Permits = slices.Clone(mem.Apps), slices.Clone(mem.Permits)
	return mem
}

// Epochs returns what is remembered of an app's epochs. Allotted is never below Seen.
func (s *State) Epochs(app policy.App) (found AppMemory) {
	for _, am := range s.durable.Apps {
		if am.App == app {
			found = AppMemory{app, am.Seen, max(am.Allotted, am.Seen)}
		}
	}
	return found
}

// Permitted returns the remembered permission of an app, or else the configured one.
func (s *State) Permitted(app policy.App, configured bool) bool {
	if i := slices.IndexFunc(s.durable.Permits, func(p PermitMemory) bool { return p.App == app }); i >= 0 {
		return s.durable.Permits[i].Permitted
	}
	return configured
}

// Durable returns what is on disk. The caller must not change its lists.
func (s *State) Durable() Memory { return s.durable }

// Remembers reports whether the identity of a bucket is on disk.
func (s *State) Remembers() bool { return s.durable.Identity != "" }

// Trust notes the bucket on which the node will act.
func (s *State) Trust(id policy.Identity) {
	if s.wanted.Identity != id {
		s.wanted.Identity, s.due = id, true
		s.wanted.Longest = 0 // nothing runs under a lease of the old bucket any more
	}
}

// Allotted notes epochs for which a start may wait. They are written at once.
func (s *State) Allotted(am AppMemory) { s.due = s.putEpochs(am) || s.due || s.deferredTo != 0 }

// SawEpochs notes epochs that no start needs, so their write waits a moment. It reports whether that wait begins now.
func (s *State) SawEpochs(now clock.Instant, am AppMemory) (begins bool) {
	if begins = s.putEpochs(am) && s.deferredTo == 0; begins {
		s.deferredTo = now.Add(policy.FailoverHeadStart)
	}
	return begins
}

func (s *State) putEpochs(am AppMemory) (changed bool) {
	return sorted.Put(&s.wanted.Apps, am, func(am AppMemory) policy.App { return am.App })
}

// SawPermit notes a permission that must survive a restart.
func (s *State) SawPermit(p PermitMemory) {
	s.due = sorted.Put(&s.wanted.Permits, p, func(p PermitMemory) policy.App { return p.App }) || s.due
}

// SawLease notes the lease of some node, and reports whether it is the longest so far. The bucket may be lost while
// this node is down.
func (s *State) SawLease(ttl time.Duration) (longest bool) {
	if longest = ttl > max(s.ttl, s.wanted.Longest); longest {
		s.wanted.Longest, s.due = ttl, true
	}
	return longest
}
