package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
)

const jobPrefix = "job."

func jobKey(app policy.App) string { return jobPrefix + node.Token(string(app)) }

func isJob(key string) bool { return strings.HasPrefix(key, jobPrefix) }

// decodeJob returns nil for a value that is absent or damaged. Its only error is ErrNewer.
func decodeJob(app policy.App, value []byte) (_ *job.Record, err error) {
	r := &job.Record{}
	if err = checkVersion(value); errors.Is(err, ErrNewer) {
		return nil, err
	} else if err == nil {
		r.Extra, err = policy.DecodeObject(value, r)
	}
	if err != nil || r.App != app || r.Due <= 0 || r.Untold < 0 || r.Untold > len(r.Results) {
		return nil, nil
	}
	return r, nil
}

// restoredJob marks the record in a backup as an old copy, even if it returns to its own bucket.
func restoredJob(e Entry) ([]byte, Restored, error) {
	app, _ := node.Untoken(strings.TrimPrefix(e.Key, jobPrefix))
	r, _ := decodeJob(policy.App(app), e.Value)
	if r == nil {
		return nil, Restored{What: "skipped: unusable in the backup"}, nil
	}
	r.Bucket = ""
	value, err := policy.EncodeObject(r, r.Extra)
	return value, Restored{Changed: true, What: "written: the times that were due since the backup don't run, and count as missed"}, err
}

// WatchedJob returns the record of a job that Watch has seen last, or nil. It sends no request.
func (s *Store) WatchedJob(app policy.App) *job.Record {
	r, _ := decodeJob(app, lastSeen(&s.jobs, jobKey(app)).value())
	return r
}

// ReadJob asks the leader for the record of a job. The answer may be old, as that of Read. It fails with ErrNewer
// if this version must leave the record alone.
func (s *Store) ReadJob(ctx context.Context, app policy.App) (job.Stored, error) {
	m, err := s.records.last(ctx, s.prefix+jobKey(app))
	if err != nil {
		return job.Stored{}, wrap(err, "read %s", jobKey(app))
	}
	identity, err := s.records.last(ctx, s.prefix+identityKey)
	id := parseIdentity(identity)
	if !id.valid {
		return job.Stored{}, wrap(cmp.Or(err, ErrNoBucket), "read %s", identityKey)
	}
	r, err := decodeJob(app, m.value())
	var emptied job.Record // the record of a removed job
	damaged := r == nil && m.Seq != 0 && (json.Unmarshal(m.value(), &emptied) != nil || emptied.App != app || emptied.Schedule != "")
	return job.Stored{Record: r, Damaged: damaged, Rev: m.Seq, Bucket: policy.Identity(id.ID)}, wrap(err, "read %s", jobKey(app))
}

// WriteJob replaces the record of a job if it has the expected revision. The new revision is 0 unless the store
// has confirmed the write.
func (s *Store) WriteJob(ctx context.Context, r job.Record, expect policy.Revision) (policy.Revision, error) {
	value, err := policy.EncodeObject(r, r.Extra)
	if err != nil {
		return 0, err
	}
	rev, _, err := s.CASKey(ctx, jobKey(r.App), value, expect, "")
	return rev, err
}
