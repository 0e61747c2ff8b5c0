package kv

import (
	"context"
	"errors"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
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
	decode := func(value []byte) (standby.Record, error) { return decodeStandby(app, value) }
	return changeRecord(ctx, s, standbyKey(app), decode, change, func(r standby.Record) policy.Extra { return r.Extra })
}

// changeRecord reads, changes and writes a key, until no other node has written in between.
func changeRecord[R interface{ Equal(R) bool }](ctx context.Context, s *Store, key string, decode func([]byte) (R, error), change func(R) R, extraOf func(R) policy.Extra) error {
	for ctx.Err() == nil {
		m, err := s.records.last(ctx, s.prefix+key)
		if err != nil {
			return wrap(err, "read %s", key)
		}
		old, err := decode(m.value())
		if err != nil {
			return wrap(err, "read %s", key)
		}
		next := change(old)
		if old.Equal(next) {
			return nil
		}
		if outcome, err := s.writeJSON(ctx, key, next, extraOf(next), m.Seq); outcome != policy.OutcomeRefused {
			return err
		}
	}
	return wrap(context.Cause(ctx), "write %s", key)
}
