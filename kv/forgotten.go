package kv

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

// "regent forget NAME" writes a key of its own, which no candidate reads. The singleton's record stays as it is, with
// its lease, its epoch and the result of its job.

const forgottenSuffix = ".forgotten"

type forgotten struct {
	Claim policy.Nonce        `json:"claim"`
	V     policy.VersionField `json:"v"`
}

// forgets reports whether m, the key singleton.NAME.forgotten, hides the record. Any later write of the record ends that.
// A restore gives new revisions, so the claim must match too.
func (m message) forgets(s candidate.Stored) bool {
	var f forgotten
	return s.Record != nil && m.Seq > s.Rev && json.Unmarshal(m.value(), &f) == nil && f.Claim == s.Record.Claim
}

// ForgetSingleton takes a singleton out of the status until it runs again. It returns a refusal if the singleton runs, or is unknown.
func (s *Store) ForgetSingleton(ctx context.Context, name policy.App) (refusal string, err error) {
	err = throughElection(ctx, func() (err error) { refusal, err = s.forgetSingleton(ctx, name); return err })
	return refusal, err
}

func (s *Store) forgetSingleton(ctx context.Context, name policy.App) (refusal string, _ error) {
	stored, err := s.readListed(ctx, name)
	if err != nil {
		return "", err
	}
	m, err := s.records.last(ctx, s.prefix+singletonKey(name)+missingSuffix)
	switch {
	case err != nil:
		return "", wrap(err, "read the singletons")
	case stored.Record == nil && m.Seq == 0:
		return fmt.Sprintf("%s has not run under regent run or in a Go program. To forget a node, give its whole name, with @HOST. See: regent status", name), nil
	case stored.Active():
		return fmt.Sprintf("%s runs on %s. End all its candidates first. To list them, run: regent why %[1]s", name, stored.Record.Owner), nil
	case s.missing(m) != nil:
		if err := s.writeBeside(ctx, name, missingSuffix, candidate.Missing{}); err != nil {
			return "", err
		}
	}
	return "", s.writeBeside(ctx, name, forgottenSuffix, forgotten{Claim: stored.LastClaim()})
}
