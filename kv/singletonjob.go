package kv

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/google/uuid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
)

// The job of a replica has the same record as that of a node, but beside its singleton. Nodes remove the keys job.APP that their
// configuration lacks, and a worker may write only keys with its own name.
const jobSuffix = ".job"

func isSingletonJob(key string) bool {
	rest, isSingleton := strings.CutPrefix(key, singletonPrefix)
	return isSingleton && strings.HasSuffix(rest, jobSuffix)
}

func (s *Store) restoredSingletonJob(e Entry) ([]byte, Restored, error) {
	token := strings.TrimSuffix(strings.TrimPrefix(e.Key, singletonPrefix), jobSuffix)
	e.Key = s.jobs.prefix + token
	return s.restoredJob(e)
}

// ReadSingletonJob is ReadJob for the job of a replica.
func (s *Store) ReadSingletonJob(ctx context.Context, name policy.App) (job.Stored, error) {
	return s.readJob(ctx, name, singletonKey(name)+jobSuffix)
}

// WriteSingletonJob is WriteJob for the job of a replica.
func (s *Store) WriteSingletonJob(ctx context.Context, r job.Record, expect policy.Revision) (policy.Revision, error) {
	value, err := policy.EncodeObject(r, r.Extra)
	if err != nil {
		return 0, err
	}
	rev, _, err := s.CASKey(ctx, singletonKey(r.App)+jobSuffix, value, expect, "")
	return rev, err
}

// TrySingletonJob finds out whether this login may write the record of a job. Its write expects a revision that no key has, so it changes nothing.
func (s *Store) TrySingletonJob(ctx context.Context, name policy.App) error {
	key, never := singletonKey(name)+jobSuffix, policy.Revision(math.MaxInt64)
	_, err := s.records.publish(ctx, s.message(key, nil, &never, uuid.NewString()))
	if errors.Is(err, errConflict) {
		return nil
	}
	return wrap(err, "write %s", key)
}
