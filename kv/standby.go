package kv

import (
	"context"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/standby"
)

func standbyTable(s *Store) *table[standby.Record] {
	return &table[standby.Record]{
		sideKeys: sideKeys{prefix: "standby."},
		store:    s,
		fields:   func(r *standby.Record) (*policy.App, *policy.Extra) { return &r.App, &r.Extra },
	}
}

// WatchedStandby returns what is known of an app's standbys, as Watch has seen it last. It sends no request.
func (s *Store) WatchedStandby(app policy.App) standby.Record {
	found, _ := s.standbys.watched(app)
	return found.record
}

// ChangeStandby applies a change to that record, again if another node has written meanwhile. It writes nothing if the change is none.
func (s *Store) ChangeStandby(ctx context.Context, app policy.App, change func(standby.Record) standby.Record) error {
	return changeRecord(ctx, s.standbys, app, change)
}
