package kv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
)

// LoginsKey is the key of the list of people's logins.
const LoginsKey = "logins"

// loginsJSON is the stored form of the list of logins.
type loginsJSON struct {
	Logins []loginJSON `json:"logins"`
	V      int         `json:"v"`
}

// loginJSON is a login that keeps the fields of newer versions.
type loginJSON access.Login

func (l loginJSON) MarshalJSON() ([]byte, error) {
	return policy.EncodeObject(access.Login(l), l.Extra)
}

func (l *loginJSON) UnmarshalJSON(b []byte) (err error) {
	l.Extra, err = policy.DecodeObject(b, (*access.Login)(l))
	return err
}

// ReadLogins returns the list of people's logins and its revision. Revision 0: there never was a
// list. The errors are those of Read, ErrNewer, and ErrRejected for a list that can't be read.
func (s *Store) ReadLogins(ctx context.Context) (access.Logins, policy.Revision, error) {
	value, rev, err := s.ReadKey(ctx, LoginsKey)
	if err != nil || value == nil {
		return nil, rev, err
	}
	all, err := decodeLogins(value)
	return all, rev, err
}

func decodeLogins(value []byte) (access.Logins, error) {
	reason := checkVersion(value)
	var j loginsJSON
	switch {
	case errors.Is(reason, ErrNewer):
		return nil, fmt.Errorf("list of logins: %w", ErrNewer)
	case reason != nil:
		return nil, fmt.Errorf("list of logins: %w: %s. Delete the key %s with the nats CLI; the nodes then write their copy", ErrRejected, reason, LoginsKey)
	}
	if err := json.Unmarshal(value, &j); err != nil {
		return nil, fmt.Errorf("list of logins: %w: %w", ErrRejected, err)
	}
	var all access.Logins
	for _, l := range j.Logins {
		all = append(all, access.Login(l))
	}
	return all, nil
}

// WriteLogins replaces the list if its revision is exactly expect. The outcomes are those of CAS.
func (s *Store) WriteLogins(ctx context.Context, all access.Logins, expect policy.Revision) (policy.Outcome, error) {
	j := loginsJSON{Logins: []loginJSON{}, V: policy.RecordVersion}
	for _, l := range all {
		j.Logins = append(j.Logins, loginJSON(l))
	}
	value, err := policy.EncodeJSON(j)
	if err != nil {
		return policy.OutcomeUnknown, err
	}
	_, outcome, err := s.CASKey(ctx, LoginsKey, value, expect, uuid.NewString())
	return outcome, err
}
