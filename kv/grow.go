package kv

import (
	"context"
	"fmt"
)

// Grow raises the replicas of the bucket and of the event stream to Options.Replicas, after voters
// were added. It fails with ErrTooFewServers until the new voters are up. It may be repeated.
func (s *Store) Grow(ctx context.Context) error {
	for _, stream := range []string{s.stream, ledgerOf(s).stream} {
		info, err := s.api.info(ctx, stream, "")
		if err != nil {
			return fmt.Errorf("grow %s: %w", stream, err)
		}
		if info.Config.Replicas >= s.opts.Replicas {
			continue
		}
		next := info.Config
		next.Replicas = s.opts.Replicas
		var resp struct{}
		if err := s.api.call(ctx, "STREAM.UPDATE."+stream, next, &resp); err != nil {
			return fmt.Errorf("grow %s: %w", stream, err)
		}
	}
	return nil
}
