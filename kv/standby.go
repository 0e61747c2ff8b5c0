package kv

import (
	"context"
	"errors"
	"strings"

	"github.com/regent/regent/internal/policy/standby"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

const standbyPrefix = "standby."

func standbyKey(app policy.App) string { return standbyPrefix + node.Token(string(app)) }

func isStandby(key string) bool { return strings.HasPrefix(key, standbyPrefix) }

// decodeStandby returns an empty record for a value that is absent or damaged. Its only error is ErrNewer.
func decodeStandby(app policy.App, value []byte) (standby.Record, error) {
	var r standby.Record
	empty, err := standby.Record{App: app}, checkVersion(value)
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

// WatchedStandby returns what is known of an app's standbys, as Watch has seen it last. It sends no request.
func (s *Store) WatchedStandby(app policy.App) standby.Record {
	m := lastSeen(&s.standbys, standbyKey(app))
	if m.Seq == 0 {
		return standby.Record{App: app}
	}
	r, _ := decodeStandby(app, m.value())
	return r
}

// ChangeStandby applies a change to that record, again if another node has written meanwhile. It writes nothing if the change is none.
func (s *Store) ChangeStandby(ctx context.Context, app policy.App, change func(standby.Record) standby.Record) error {
	key := standbyKey(app)
	for ctx.Err() == nil {
		m, err := s.records.last(ctx, s.prefix+key)
		if err != nil {
			return wrap(err, "read %s", key)
		}
		old, err := decodeStandby(app, m.value())
		next := change(old)
		if err != nil || old.Equal(next) {
			return wrap(err, "read %s", key)
		}
		if outcome, err := s.writeJSON(ctx, key, next, next.Extra, m.Seq); outcome != policy.OutcomeRefused {
			return err
		}
	}
	return wrap(context.Cause(ctx), "write %s", key)
}
