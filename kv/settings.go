package kv

import (
	"bytes"
	"context"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/standby"
)

func settingsTable(s *Store) *table[standby.Settings] {
	return &table[standby.Settings]{
		sideKeys: sideKeys{prefix: "settings."},
		store:    s,
		fields:   func(r *standby.Settings) (*policy.App, *policy.Extra) { return &r.App, &r.Extra },
	}
}

// decodedSettings spares each status the decoding of hundreds of files.
type decodedSettings struct {
	value  []byte
	record *standby.Settings
}

// WatchedSettings returns the fingerprints of an app's settings on its nodes, as Watch has seen them last. It sends no request.
// The pointer stays the same while the record does. Don't change the result.
func (s *Store) WatchedSettings(app policy.App) *standby.Settings {
	m := s.settings.lastSeen(app)
	cached, _ := s.decodedSettings.Load(app)
	if last, ok := cached.(decodedSettings); ok && bytes.Equal(last.value, m.value()) {
		return last.record
	}
	found, _ := s.settings.decode(app, m)
	s.decodedSettings.Store(app, decodedSettings{m.value(), &found.record})
	return &found.record
}

// ChangeSettings is like ChangeStandby, for that record.
func (s *Store) ChangeSettings(ctx context.Context, app policy.App, change func(standby.Settings) standby.Settings) error {
	return changeRecord(ctx, s.settings, app, change)
}
