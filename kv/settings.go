package kv

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

const settingsPrefix = "settings."

func settingsKey(app policy.App) string { return settingsPrefix + node.Token(string(app)) }

func isSettings(key string) bool { return strings.HasPrefix(key, settingsPrefix) }

// decodeSettings returns an empty record for a value that is absent or damaged. Its only error is ErrNewer.
func decodeSettings(app policy.App, value []byte) (standby.Settings, error) {
	var r standby.Settings
	empty, err := standby.Settings{App: app}, checkVersion(value)
	if errors.Is(err, ErrNewer) {
		return empty, err
	} else if err == nil {
		r.Extra, err = policy.DecodeObject(value, &r)
	}
	if err != nil || r.App != app {
		return empty, nil
	}
	return r, nil
}

// decodedSettings spares each status the decoding of hundreds of files.
type decodedSettings struct {
	value  []byte
	record *standby.Settings
}

// WatchedSettings returns the fingerprints of an app's settings on its nodes, as Watch has seen them last. It sends no request.
// The pointer stays the same while the record does. Don't change the result.
func (s *Store) WatchedSettings(app policy.App) *standby.Settings {
	value := lastSeen(&s.settings, settingsKey(app)).value()
	found, _ := s.decodedSettings.Load(app)
	if last, ok := found.(decodedSettings); ok && bytes.Equal(last.value, value) {
		return last.record
	}
	r, _ := decodeSettings(app, value)
	s.decodedSettings.Store(app, decodedSettings{value, &r})
	return &r
}

// ChangeSettings is like ChangeStandby, for that record.
func (s *Store) ChangeSettings(ctx context.Context, app policy.App, change func(standby.Settings) standby.Settings) error {
	decode := func(value []byte) (standby.Settings, error) { return decodeSettings(app, value) }
	return changeRecord(ctx, s, settingsKey(app), decode, change, func(r standby.Settings) policy.Extra { return r.Extra })
}
