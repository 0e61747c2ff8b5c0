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
			var dropped string
			if dropped, err = s.createHandover(ctx, h); err == nil {
				_, _, err = s.CASKey(ctx, e.Key, rest, e.Revision, "")
			}
			if dropped != "" && err == nil && s.opts.Warn != nil {
				s.opts.Warn(dropped, "check the limits of the bucket: nats stream info "+s.records.name)
			}
		}
	}
	return err
}

// restoreHandovers gives the states in a backup to the next instances, unless the app has run since the loss.
// It reports the states that the bucket has refused.
func (s *Store) restoreHandovers(ctx context.Context, entries []Entry, floor policy.Epoch) (dropped []Restored, _ error) {
	for _, e := range entries {
		h, _ := firstHandover(e)
		if len(h.State) == 0 {
			continue
		}
		now, err := s.Read(ctx, policy.AppKey(h.App))
		if err == nil && now.App != nil && now.App.Owner.Epoch == 0 {
			h.Epoch = max(now.App.High, floor)
			r := Restored{Key: handoverKey(h.App), What: "skipped: the bucket refuses it"}
			if r.Warning, err = s.createHandover(ctx, h); r.Warning != "" {
				dropped = append(dropped, r)
			}
		}
		if err != nil {
			return dropped, err
		}
	}
	return dropped, nil
}

func firstHandover(e Entry) (h policy.Handover, rest []byte) {
	if key, ok := keyOf(e.Key); ok && key.Kind == policy.KeyApp {
		h, rest = policy.HandoverOfFirstRelease(e.Value)
	}
	return h, rest
}

// createHandover does nothing if the app has a handover already. If the bucket refuses the state, the result is a
// warning and no error: a state must not end a node or a restore.
func (s *Store) createHandover(ctx context.Context, h policy.Handover) (warning string, _ error) {
	err := s.writeHandover(ctx, h, new(policy.Revision))
	if isAny(err, ErrTooLarge, ErrNoSpace, ErrRejected) {
		return string(h.App) + " starts without the state that it has handed over: " + err.Error(), nil
	}
	return "", err
}
