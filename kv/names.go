package kv

import (
	"context"
	"errors"
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// GlobalName says which process has a cluster-wide name. Epoch grows with every registration, and is kept
// when the name is released.
type GlobalName struct {
	Name  string              `json:"name"`
	PID   string              `json:"pid"`
	Node  node.Name           `json:"node"` // the node of the process; empty: the name is free
	Epoch policy.Epoch        `json:"epoch"`
	SRev  policy.Revision     `json:"srev"` // the revision of Node's session record at the registration
	V     policy.VersionField `json:"v"`
}

func nameKey(name string) string { return "name." + node.Token(name) }

// ReadName returns who has a name, and the revision of its record. The revision is 0 if nobody
// ever had the name. The errors are those of Read, and ErrNewer.
//
// A deleted or unreadable record gives a revision and no holder. Its epoch is lost, so ReadName
// uses the revision as the epoch. The revision is higher than any epoch before.
func (s *Store) ReadName(ctx context.Context, name string) (GlobalName, policy.Revision, error) {
	value, rev, err := s.ReadKey(ctx, nameKey(name))
	if err != nil {
		return GlobalName{Name: name}, rev, err
	}
	var n GlobalName
	switch err := decodeKnown(value, &n); {
	case errors.Is(err, ErrNewer):
		return GlobalName{}, rev, wrap(err, "name %s", name)
	case err != nil || n.Name != name:
		n = GlobalName{Name: name, Epoch: policy.Epoch(rev)}
	}
	return n, rev, nil
}

// keysMax limits the keys of the bucket, because every node reads all keys when it starts. A name keeps
// its key forever, even after the name is released.
const keysMax = 20_000

// WriteName replaces the record of a name if it has the expected revision. The outcomes are those of CAS.
func (s *Store) WriteName(ctx context.Context, n GlobalName, expect policy.Revision) (policy.Outcome, error) {
	if expect == 0 {
		info, err := s.records.info(ctx, "")
		if err != nil {
			return policy.OutcomeUnknown, err
		}
		if keys := info.State.NumSubjects; keys >= keysMax {
			return policy.OutcomeUnknown, fmt.Errorf("too many global names: the cluster has %d records; reuse names that were unregistered", keys)
		}
	}
	return s.writeJSON(ctx, nameKey(n.Name), n, "", expect)
}
