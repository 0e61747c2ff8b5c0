package kv

import (
	"context"

	"github.com/regent/regent/policy"
)

// The first release kept the state that an app hands over in the app's record.

// MoveHandovers moves such states to their own keys. Several nodes may call it at once, and again after an error.
func (s *Store) MoveHandovers(ctx context.Context) error {
	entries, err := s.Entries(ctx)
	for _, e := range entries {
		if h, rest := firstHandover(e); len(h.State) > 0 && err == nil {
			if err = s.createHandover(ctx, h); err == nil {
				_, _, err = s.CASKey(ctx, e.Key, rest, e.Revision, "")
			}
		}
	}
	return err
}

// restoreHandovers gives the states in a backup to the next instances, unless the app has run since the loss.
func (s *Store) restoreHandovers(ctx context.Context, entries []Entry, floor policy.Epoch) error {
	for _, e := range entries {
		h, _ := firstHandover(e)
		if len(h.State) == 0 {
			continue
		}
		now, err := s.Read(ctx, policy.AppKey(h.App))
		if err == nil && now.App != nil && now.App.Owner.Epoch == 0 {
			h.Epoch = max(now.App.High, floor)
			err = s.createHandover(ctx, h)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func firstHandover(e Entry) (h policy.Handover, rest []byte) {
	if key, ok := keyOf(e.Key); ok && key.Kind == policy.KeyApp {
		h, rest = policy.HandoverOfFirstRelease(e.Value)
	}
	return h, rest
}

// createHandover does nothing if the app has a handover already.
func (s *Store) createHandover(ctx context.Context, h policy.Handover) error {
	_, err := s.writeJSON(ctx, handoverKey(h.App), h, "", 0)
	return err
}
