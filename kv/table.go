package kv

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Side records are those that the state machine does not read. An app has at most one of each kind.

// sideKeys are the keys of one kind of side record.
type sideKeys struct {
	prefix string
	seen   sync.Map // key → the message that Watch has seen last
}

func (k *sideKeys) key(app policy.App) string { return k.prefix + node.Token(string(app)) }

func (k *sideKeys) has(key string) bool { return strings.HasPrefix(key, k.prefix) }

// appOf is the inverse of key.
func (k *sideKeys) appOf(key string) policy.App {
	name, _ := node.Untoken(strings.TrimPrefix(key, k.prefix)) // no record fits a bad key
	return policy.App(name)
}

func (k *sideKeys) lastSeen(app policy.App) message { return lastSeen(&k.seen, k.key(app)) }

// dropMissing forgets the keys that a snapshot lacks. The others must never seem absent.
func (k *sideKeys) dropMissing(snap *snapshot) {
	for key := range k.seen.Range {
		if _, found := snap.newest[key.(string)]; !found {
			k.seen.Delete(key)
		}
	}
}

// table reads and writes one kind of side record that is stored as JSON.
type table[R any] struct {
	sideKeys
	store *Store

	fields func(*R) (*policy.App, *policy.Extra) // those that each kind has
	check  func(*R) bool                         // may be nil; drops invalid parts, and reports whether the rest is usable
}

// row is the decoded value of one key.
type row[R any] struct {
	record R // has only its app, unless usable
	usable bool
	rev    policy.Revision // 0: the key was never written
}

func (r row[R]) orNil() *R {
	if !r.usable {
		return nil
	}
	return &r.record
}

// decode returns an empty record for a value that is absent or damaged. Its only error is ErrNewer.
func (t *table[R]) decode(app policy.App, m message) (row[R], error) {
	empty := row[R]{rev: m.Seq}
	name, _ := t.fields(&empty.record)
	*name = app
	if m.value() == nil {
		return empty, nil
	}
	switch err := checkVersion(m.value()); {
	case errors.Is(err, ErrNewer):
		return empty, err
	case err != nil:
		return empty, nil
	}
	var r R
	unknown, err := policy.DecodeObject(m.value(), &r)
	name, extra := t.fields(&r)
	*extra = unknown
	if err != nil || *name != app || t.check != nil && !t.check(&r) {
		return empty, nil
	}
	return row[R]{record: r, usable: true, rev: m.Seq}, nil
}

// decodeEntry is decode for a key of a backup.
func (t *table[R]) decodeEntry(e Entry) (row[R], error) {
	return t.decode(t.appOf(e.Key), message{Seq: e.Revision, Data: e.Value})
}

// watched returns the row that Watch has seen last. It sends no request. Its only error is ErrNewer.
func (t *table[R]) watched(app policy.App) (row[R], error) { return t.decode(app, t.lastSeen(app)) }

// read asks the leader. The answer may be old, as that of Store.Read. It fails with ErrNewer if this version must
// leave the record alone.
func (t *table[R]) read(ctx context.Context, app policy.App) (found row[R], _ error) {
	m, err := t.store.records.last(ctx, t.store.prefix+t.key(app))
	if err == nil {
		found, err = t.decode(app, m)
	}
	return found, wrap(err, "read %s", t.key(app))
}

// write replaces a record if it has the expected revision. The results are those of Store.CAS.
func (t *table[R]) write(ctx context.Context, app policy.App, r R, expect policy.Revision) (policy.Revision, policy.Outcome, error) {
	_, extra := t.fields(&r)
	value, err := policy.EncodeObject(r, *extra)
	if err != nil {
		return 0, policy.OutcomeUnknown, err
	}
	return t.store.CASKey(ctx, t.key(app), value, expect, "")
}

// changeRecord reads, changes and writes a record, until no other node has written in between. It writes nothing if
// the change is none.
func changeRecord[R interface{ Equal(R) bool }](ctx context.Context, t *table[R], app policy.App, change func(R) R) error {
	for ctx.Err() == nil {
		old, err := t.read(ctx, app)
		if err != nil {
			return err
		}
		next := change(old.record)
		if old.record.Equal(next) {
			return nil
		}
		if _, outcome, err := t.write(ctx, app, next, old.rev); outcome != policy.OutcomeRefused {
			return err
		}
	}
	return wrap(context.Cause(ctx), "write %s", t.key(app))
}
