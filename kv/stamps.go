package kv

import (
	"context"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

func stampsTable(s *Store) *table[appdata.Record] {
	return &table[appdata.Record]{
		sideKeys: sideKeys{prefix: "data."},
		store:    s,
		fields:   func(r *appdata.Record) (*policy.App, *policy.Extra) { return &r.App, &r.Extra },
		check:    dropInvalidStamps,
	}
}

func dropInvalidStamps(r *appdata.Record) (usable bool) {
	maps.DeleteFunc(r.Dirs, func(_ string, e appdata.Entry) bool { return !e.Valid() })
	r.Bases = slices.DeleteFunc(r.Bases, func(s appdata.Stamp) bool { return !s.Valid() })
	r.Undone = slices.DeleteFunc(r.Undone, func(u appdata.Undone) bool { return !u.Stamp.Valid() || !u.Was.Valid() })
	return true
}

// WatchedStamps returns the record of an app's data that Watch has seen last. It sends no request. Its only error is ErrNewer.
func (s *Store) WatchedStamps(app policy.App) (appdata.Stored, error) {
	found, err := s.stamps.watched(app)
	return appdata.Stored{Record: found.record, Rev: found.rev}, err
}

// ReadStamps asks the leader for the record of an app's data. The answer may be old, as that of Read. It fails with ErrNewer
// if this version must leave the record alone.
func (s *Store) ReadStamps(ctx context.Context, app policy.App) (appdata.Stored, error) {
	found, err := s.stamps.read(ctx, app)
	return appdata.Stored{Record: found.record, Rev: found.rev}, err
}

// WriteStamps replaces the record of an app's data if it has the expected revision. The new revision is 0 unless the
// store has confirmed the write.
func (s *Store) WriteStamps(ctx context.Context, r appdata.Record, expect policy.Revision) (policy.Revision, error) {
	rev, _, err := s.stamps.write(ctx, r.App, r, expect)
	return rev, err
}

// restoredStamps keeps only the stamps of a backup. An acceptance, a final stamp, or a directory that was empty then would let old data pass.
func (s *Store) restoredStamps(e Entry) ([]byte, Restored, error) {
	found, err := s.stamps.decodeEntry(e)
	if err != nil {
		return nil, Restored{What: "skipped: unusable in the backup"}, nil
	}
	stored := found.record
	stored.Accepted = ""
	maps.DeleteFunc(stored.Dirs, func(_ string, e appdata.Entry) bool { return e.Empty })
	for name, e := range stored.Dirs {
		e.Final = 0
		stored.Dirs[name] = e
	}
	value, err := policy.EncodeObject(stored, stored.Extra)
	return value, Restored{Changed: true, What: "written: the app starts on the data of that time, or on newer data"}, err
}
