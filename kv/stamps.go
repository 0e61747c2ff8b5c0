package kv

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

const stampsPrefix = "data."

func stampsKey(app policy.App) string { return stampsPrefix + node.Token(string(app)) }

func isStamps(key string) bool { return strings.HasPrefix(key, stampsPrefix) }

// decodeStamps returns an empty record for a value that is absent or damaged. Its only error is ErrNewer.
func decodeStamps(app policy.App, m message) (appdata.Stored, error) {
	var r appdata.Record
	empty, err := appdata.Stored{Record: appdata.Record{App: app}, Rev: m.Seq}, checkVersion(m.value())
	if errors.Is(err, ErrNewer) {
		return empty, err
	} else if err == nil {
		r.Extra, err = policy.DecodeObject(m.value(), &r)
	}
	if err != nil || r.App != app {
		return empty, nil
	}
	maps.DeleteFunc(r.Dirs, func(_ string, e appdata.Entry) bool { return !e.Valid() })
	r.Bases = slices.DeleteFunc(r.Bases, func(s appdata.Stamp) bool { return !s.Valid() })
	r.Undone = slices.DeleteFunc(r.Undone, func(u appdata.Undone) bool { return !u.Stamp.Valid() || !u.Was.Valid() })
	return appdata.Stored{Record: r, Rev: m.Seq}, nil
}

// WatchedStamps returns the record of an app's data that Watch has seen last. It sends no request. Its only error is ErrNewer.
func (s *Store) WatchedStamps(app policy.App) (appdata.Stored, error) {
	return decodeStamps(app, lastSeen(&s.stamps, stampsKey(app)))
}

// ReadStamps asks the leader for the record of an app's data. The answer may be old, as that of Read. It fails with ErrNewer
// if this version must leave the record alone.
func (s *Store) ReadStamps(ctx context.Context, app policy.App) (stored appdata.Stored, _ error) {
	m, err := s.records.last(ctx, s.prefix+stampsKey(app))
	if err == nil {
		stored, err = decodeStamps(app, m)
	}
	return stored, wrap(err, "read %s", stampsKey(app))
}

// WriteStamps replaces the record of an app's data if it has the expected revision. The new revision is 0 unless the
// store has confirmed the write.
func (s *Store) WriteStamps(ctx context.Context, r appdata.Record, expect policy.Revision) (policy.Revision, error) {
	value, err := policy.EncodeObject(r, r.Extra)
	if err != nil {
		return 0, err
	}
	rev, _, err := s.CASKey(ctx, stampsKey(r.App), value, expect, "")
	return rev, err
}

// restoredStamps keeps only the stamps of a backup. An acceptance, a final stamp, or a directory that was empty then would let old data pass.
func restoredStamps(e Entry) ([]byte, Restored, error) {
	app, _ := node.Untoken(strings.TrimPrefix(e.Key, stampsPrefix))
	stored, err := decodeStamps(policy.App(app), message{Seq: e.Revision, Data: e.Value})
	if err != nil {
		return nil, Restored{What: "skipped: unusable in the backup"}, nil
	}
	stored.Accepted = ""
	maps.DeleteFunc(stored.Dirs, func(_ string, e appdata.Entry) bool { return e.Empty })
	for name, e := range stored.Dirs {
		e.Final = 0
		stored.Dirs[name] = e
	}
	value, err := policy.EncodeObject(stored.Record, stored.Extra)
	return value, Restored{Changed: true, What: "written: the app starts on the data of that time, or on newer data"}, err
}
