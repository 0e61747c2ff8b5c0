package kv

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/voters"
)

// RosterKey is the key of the list of voters.
const RosterKey = "voters"

// ReadRoster returns the list of voters and its revision. The roster is empty if the key is absent or
// damaged. The errors are those of Read, and ErrNewer.
func (s *Store) ReadRoster(ctx context.Context) (r voters.Roster, _ policy.Revision, _ error) {
	value, rev, err := s.ReadKey(ctx, RosterKey)
	if err != nil {
		return r, rev, err
	}
	if errors.Is(checkVersion(value), ErrNewer) {
		return r, rev, fmt.Errorf("key %s: %w", RosterKey, ErrNewer)
	}
	if r.Extra, err = policy.DecodeObject(value, &r); err != nil || r.Check() != nil {
		return voters.Roster{}, rev, nil
	}
	return r, rev, nil
}

// WriteRoster replaces the list of voters if it has the expected revision. The outcomes are those of CAS.
func (s *Store) WriteRoster(ctx context.Context, r voters.Roster, expect policy.Revision) (policy.Outcome, error) {
	return s.writeJSON(ctx, RosterKey, r, r.Extra, expect)
}

// ShortenLeases writes the records of voters.Roster.ShortenLeases. It belongs to a recovery, before FenceLostWrites. It may be repeated.
func (s *Store) ShortenLeases(ctx context.Context, r voters.Roster) error {
	entries, err := s.Entries(ctx)
	if err != nil {
		return err
	}
	var sessions []policy.SessionRecord
	entryOf := map[policy.Key]Entry{}
	for _, e := range entries {
		if key, isRecord := keyOf(e.Key); isRecord && key.Kind == policy.KeyNode {
			if rec := decode(key, e.Revision, e.Value).Node; rec != nil && policy.NodeKey(rec.Node) == key {
				sessions, entryOf[key] = append(sessions, *rec), e
			}
		}
	}
	for _, rec := range r.ShortenLeases(sessions) {
		key := policy.NodeKey(rec.Node)
		value, err := encode(policy.Record{Key: key, Node: &rec})
		if err == nil {
			_, outcome, failure := s.CASKey(ctx, entryOf[key].Key, value, entryOf[key].Revision, "")
			err = mustWrite(outcome, failure)
		}
		if err != nil {
			return wrap(err, "shorten the lease of %s", rec.Node)
		}
	}
	return nil
}

// FenceLostWrites makes a bucket safe to use that may lack its last writes. It raises all epochs above any
// that a lost write can have given out, also those of records that don't exist. It gives the bucket a new identity,
// so that each node waits until all old leases have ended. No node may write during the call. It may be repeated.
func (s *Store) FenceLostWrites(ctx context.Context) error {
	entries, err := s.Entries(ctx)
	if err != nil {
		return err
	}
	for _, e := range entries {
		value, err := withEpochGap(e)
		if err == nil && value != nil {
			_, outcome, failure := s.CASKey(ctx, e.Key, value, e.Revision, "")
			err = mustWrite(outcome, failure)
		}
		if err != nil {
			return wrap(err, "raise the epoch of %s", e.Key)
		}
	}
	id, err := s.readIdentity(ctx)
	if err != nil {
		return err
	}
	id.ID, id.CreatedBy, id.Floor = uuid.NewString(), s.opts.Node, id.Floor+policy.EpochGap
	return mustWrite(s.writeJSON(ctx, identityKey, id, id.extra, id.rev))
}

// withEpochGap returns the value of an app or a global name with a higher epoch, and nil for other entries.
func withEpochGap(e Entry) ([]byte, error) {
	if key, isRecord := keyOf(e.Key); isRecord && key.Kind == policy.KeyApp {
		record := decode(key, e.Revision, e.Value)
		if record.App == nil {
			return nil, nil // the node that repairs this record adds the gap
		}
		record.App.High = highestEpoch(record.App) + policy.EpochGap
		return encode(record)
	}
	var name GlobalName
	if extra, err := policy.DecodeObject(e.Value, &name); err == nil && strings.HasPrefix(e.Key, "name.") {
		name.Epoch += policy.EpochGap
		return policy.EncodeObject(name, extra)
	}
	return nil, nil
}

func mustWrite(outcome policy.Outcome, err error) error {
	if outcome == policy.OutcomeRefused {
		return errors.New("somebody else has changed the record")
	}
	return err
}
