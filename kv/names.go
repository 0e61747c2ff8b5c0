package kv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// GlobalName says which process has a cluster-wide name. Epoch grows with every registration, and
// stays when the process gives the name back.
type GlobalName struct {
	Name  string
	Node  node.Name // of the process; empty: nobody has the name
	PID   string
	SRev  policy.Revision // a revision of Node's session record from the run of the node that registered the name
	Epoch policy.Epoch
}

// nameJSON is the stored form of a GlobalName.
type nameJSON struct {
	Name  string          `json:"name"`
	PID   string          `json:"pid"`
	Node  node.Name       `json:"node"`
	Epoch policy.Epoch    `json:"epoch"`
	SRev  policy.Revision `json:"srev"`
	V     int             `json:"v"`
}

func nameKey(name string) string { return "name." + node.Token(name) }

// ReadName returns who has a name, and the revision of its record. Revision 0: nobody ever had the
// name. The errors are those of Read, and ErrNewer.
//
// A deleted or unreadable record gives a revision and no holder. Its epoch is lost, so ReadName
// uses the revision as the epoch. The revision is higher than any epoch before.
func (s *Store) ReadName(ctx context.Context, name string) (GlobalName, policy.Revision, error) {
	value, rev, err := s.ReadKey(ctx, nameKey(name))
	if err != nil || rev == 0 {
		return GlobalName{Name: name}, rev, err
	}
	err = checkVersion(value)
	if errors.Is(err, ErrNewer) {
		return GlobalName{}, rev, fmt.Errorf("name %s: %w", name, ErrNewer)
	}
	var j nameJSON
	if err != nil || json.Unmarshal(value, &j) != nil || j.Name != name {
		return GlobalName{Name: name, Epoch: policy.Epoch(rev)}, rev, nil
	}
	return GlobalName{Name: name, Node: j.Node, PID: j.PID, SRev: j.SRev, Epoch: j.Epoch}, rev, nil
}

// keysMax limits the keys of the bucket, because every node reads all keys when it starts. A name
// keeps its key for ever, also after it was given back.
const keysMax = 20_000

// ErrTooManyNames: there is no room for another global name. Names that were given back count too.
var ErrTooManyNames = errors.New("too many global names")

func (s *Store) hasRoom(ctx context.Context) error {
	info, err := s.api.info(ctx, s.stream, "")
	if err == nil && info.State.NumSubjects >= keysMax {
		err = fmt.Errorf("%w: the cluster has %d records; use the names again that were given back", ErrTooManyNames, info.State.NumSubjects)
	}
	return err
}

// WriteName makes n the record of its name if the last revision is exactly expect. The outcomes are
// those of CAS.
func (s *Store) WriteName(ctx context.Context, n GlobalName, expect policy.Revision) (policy.Outcome, error) {
	value, err := policy.EncodeJSON(nameJSON{n.Name, n.PID, n.Node, n.Epoch, n.SRev, policy.RecordVersion})
	if err != nil {
		return policy.OutcomeUnknown, err
	}
	if expect == 0 {
		if err := s.hasRoom(ctx); err != nil {
			return policy.OutcomeUnknown, err
		}
	}
	_, outcome, err := s.CASKey(ctx, nameKey(n.Name), value, expect, uuid.NewString())
	return outcome, err
}
