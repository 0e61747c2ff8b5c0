package link

import (
	"context"

	"github.com/regent/regent/kv"
)

// When may a node write again after a recovery? The recovery gives the bucket a new identity, which makes the node wait
// for the old leases. But the end of the recovery can reach the node before the snapshot with that identity.
// In between, the node would begin a session that it can't renew. The machine holds its claims by itself: see mayLackAClaim.

// checkEra fails during a recovery, and afterwards until Watch has delivered the bucket's present identity.
// It asks the store only until it has succeeded once in an era, and never in a cluster's first era.
func (s *Store) checkEra(ctx context.Context, b *kv.Store, alt bool) error {
	r := s.Roster.Get()
	if r.Recovering {
		return errRecovering
	}
	if s.knownEra.Load() == r.Era {
		return nil
	}
	delivered := s.delivered.Load()
	if delivered == nil {
		return errRecovering
	}
	current, err := b.HasIdentity(ctx, *delivered, alt)
	if err != nil {
		return err
	}
	if !current {
		return errRecovering
	}
	s.knownEra.Store(r.Era)
	return nil
}
