package kv

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

const handoverPrefix = "handover."

func handoverKey(app policy.App) string { return handoverPrefix + node.Token(string(app)) }

// WatchedHandover returns the handover of an app that Watch has seen last, and its revision. It sends no request.
func (s *Store) WatchedHandover(app policy.App) (policy.Handover, policy.Revision) {
	seen, _ := s.handovers.Load(handoverKey(app))
	m, _ := seen.(message)
	return decodeHandover(m.value()), m.Seq
}

// ReadHandover asks the leader for the handover of an app, and its revision. The errors are those of Read.
func (s *Store) ReadHandover(ctx context.Context, app policy.App) (policy.Handover, policy.Revision, error) {
	value, rev, err := s.ReadKey(ctx, handoverKey(app))
	return decodeHandover(value), rev, err
}

// decodeHandover returns no state for a value that is absent, damaged, or written by a newer version.
func decodeHandover(value []byte) (h policy.Handover) {
	if cmp.Or(checkVersion(value), json.Unmarshal(value, &h)) != nil {
		return policy.Handover{}
	}
	return h
}

// WriteHandover replaces the handover of an app, whatever the key has.
func (s *Store) WriteHandover(ctx context.Context, h policy.Handover) error {
	value, _ := policy.EncodeJSON(h) // can't fail
	_, _, err := s.write(ctx, s.records, handoverKey(h.App), value, nil, "")
	return err
}

// ClearHandover removes the state from a handover that still has the expected revision.
func (s *Store) ClearHandover(ctx context.Context, h policy.Handover, expect policy.Revision) error {
	h.State = nil
	_, err := s.writeJSON(ctx, handoverKey(h.App), h, "", expect)
	return err
}
