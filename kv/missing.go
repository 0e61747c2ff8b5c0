package kv

import (
	"context"
	"encoding/json"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

const missingSuffix = ".missing"

// missing decodes the key singleton.NAME.missing. It returns nil if the key is absent, dismissed or unreadable.
func (s *Store) missing(m message) *candidate.Missing {
	var v candidate.Missing
	if json.Unmarshal(m.value(), &v) != nil || s.Key(m.Subject) != singletonKey(v.Name)+missingSuffix {
		return nil
	}
	if _, err := policy.ParseApp(string(v.Name)); err != nil {
		return nil
	}
	return &v
}

// ReportMissing makes a job count as failed until its next claim, unless another machine has run this tick.
func (s *Store) ReportMissing(ctx context.Context, job candidate.Job, m candidate.Missing) error {
	began, waited := time.Now(), job.Waited
	return throughElection(ctx, func() error {
		job.Waited = waited + time.Since(began)
		stored, err := s.readListed(ctx, m.Name)
		if err != nil || job.Skips(stored) {
			return err
		}
		m.After = stored.LastClaim()
		return s.writeBeside(ctx, m.Name, missingSuffix, m)
	})
}

// readListed returns the record of one singleton with its age.
func (s *Store) readListed(ctx context.Context, name policy.App) (candidate.Stored, error) {
	found, err := s.readSingletons(ctx, singletonKey(name))
	if len(found) == 0 {
		return candidate.Stored{}, err
	}
	return found[0], nil
}

// writeBeside writes one of the keys beside the record of a singleton.
func (s *Store) writeBeside(ctx context.Context, name policy.App, suffix string, v any) error {
	value, err := policy.EncodeJSON(v)
	if err == nil {
		_, _, err = s.write(ctx, s.records, singletonKey(name)+suffix, value, nil, "")
	}
	return err
}
