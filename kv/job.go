package kv

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
)

func jobTable(s *Store) *table[job.Record] {
	return &table[job.Record]{
		sideKeys: sideKeys{prefix: "job."},
		store:    s,
		fields:   func(r *job.Record) (*policy.App, *policy.Extra) { return &r.App, &r.Extra },
		check:    func(r *job.Record) bool { return r.Due > 0 && r.Untold >= 0 && r.Untold <= len(r.Results) },
	}
}

// restoredJob marks the record in a backup as an old copy, even if it returns to its own bucket.
func (s *Store) restoredJob(e Entry) ([]byte, Restored, error) {
	found, _ := s.jobs.decodeEntry(e) // a newer record is not usable either
	r := found.orNil()
	if r == nil {
		return nil, Restored{What: "skipped: unusable in the backup"}, nil
	}
	r.Bucket = ""
	value, err := policy.EncodeObject(r, r.Extra)
	return value, Restored{Changed: true, What: "written: the times that were due since the backup don't run, and count as missed"}, err
}

// WatchedJob returns the record of a job that Watch has seen last, or nil. It sends no request.
func (s *Store) WatchedJob(app policy.App) *job.Record {
	found, _ := s.jobs.watched(app)
	return found.orNil()
}

// ReadJob asks the leader for the record of a job. The answer may be old, as that of Read. It fails with ErrNewer
// if this version must leave the record alone.
func (s *Store) ReadJob(ctx context.Context, app policy.App) (job.Stored, error) {
	return s.readJob(ctx, app, s.jobs.key(app))
}

func (s *Store) readJob(ctx context.Context, app policy.App, key string) (job.Stored, error) {
	m, err := s.records.last(ctx, s.prefix+key)
	if err != nil {
		return job.Stored{}, wrap(err, "read %s", key)
	}
	identity, err := s.records.last(ctx, s.prefix+identityKey)
	id := parseIdentity(identity)
	if !id.valid {
		return job.Stored{}, wrap(cmp.Or(err, ErrNoBucket), "read %s", identityKey)
	}
	found, err := s.jobs.decode(app, m)
	var emptied job.Record // the record of a removed job
	damaged := !found.usable && m.Seq != 0 && (json.Unmarshal(m.value(), &emptied) != nil || emptied.App != app || emptied.Schedule != "")
	return job.Stored{Record: found.orNil(), Damaged: damaged, Rev: m.Seq, Bucket: policy.Identity(id.ID)}, wrap(err, "read %s", key)
}

// WriteJob replaces the record of a job if it has the expected revision. The new revision is 0 unless the store
// has confirmed the write.
func (s *Store) WriteJob(ctx context.Context, r job.Record, expect policy.Revision) (policy.Revision, error) {
	rev, _, err := s.jobs.write(ctx, r.App, r, expect)
	return rev, err
}
