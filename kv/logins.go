package kv

import (
	"context"
	"errors"
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
)

// LoginsKey is the key of the list of people's logins.
const LoginsKey = "logins"

type loginsRecord struct {
	Logins []storedLogin       `json:"logins"`
	V      policy.VersionField `json:"v"`
}

// storedLogin is a login as stored in JSON. It preserves fields that only newer versions of regent know.
type storedLogin access.Login

func (l storedLogin) MarshalJSON() ([]byte, error) {
	return policy.EncodeObject(access.Login(l), l.Extra)
}

func (l *storedLogin) UnmarshalJSON(b []byte) (err error) {
	l.Extra, err = policy.DecodeObject(b, (*access.Login)(l))
	return err
}

func loginsRecordOf(all access.Logins) loginsRecord {
	r := loginsRecord{Logins: []storedLogin{}}
	for _, l := range all {
		r.Logins = append(r.Logins, storedLogin(l))
	}
	return r
}

// ReadLogins returns the list of people's logins and its revision. The revision is 0 if there never
// was a list. The errors are those of Read, ErrNewer, and ErrRejected for a list that can't be read.
func (s *Store) ReadLogins(ctx context.Context) (access.Logins, policy.Revision, error) {
	value, rev, err := s.ReadKey(ctx, LoginsKey)
	if err != nil || value == nil {
		return nil, rev, err
	}
	all, err := decodeLogins(value)
	return all, rev, err
}

func decodeLogins(value []byte) (all access.Logins, err error) {
	var r loginsRecord
	switch err := decodeKnown(value, &r); {
	case errors.Is(err, ErrNewer):
		return nil, wrap(err, "list of logins")
	case err != nil:
		return nil, fmt.Errorf("list of logins: %w: %w. Delete the key %s with the nats CLI; the nodes then write it again", ErrRejected, err, LoginsKey)
	}
	for _, l := range r.Logins {
		all = append(all, access.Login(l))
	}
	return all, nil
}

// WriteLogins replaces the list if it has the expected revision. The outcomes are those of CAS.
func (s *Store) WriteLogins(ctx context.Context, all access.Logins, expect policy.Revision) (policy.Outcome, error) {
	return s.writeJSON(ctx, LoginsKey, loginsRecordOf(all), "", expect)
}
