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
func (s *Store) ForgetSingleton(ctx context.Context, name policy.App) (refusal string, _ error) {
	found, err := s.readSingletons(ctx, singletonKey(name))
	switch {
	case err != nil:
		return "", err
	case len(found) == 0 || found[0].Record == nil:
		return fmt.Sprintf("%s has not run under regent run. To forget a node, give its whole name, with @HOST. See: regent status", name), nil
	case found[0].Active():
		return fmt.Sprintf("%s runs on %s. End all its candidates first. To list them, run: regent why %[1]s", name, found[0].Record.Owner), nil
	}
	value, err := policy.EncodeJSON(forgotten{Claim: found[0].Record.Claim})
	if err == nil {
		_, _, err = s.write(ctx, s.records, singletonKey(name)+forgottenSuffix, value, nil, "")
	}
	return "", err
}
