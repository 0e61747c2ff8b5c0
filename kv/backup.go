package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/regent/regent/policy"
)

// Entry is one key of the bucket in a backup.
type Entry struct {
	Key      string
	Revision policy.Revision
	Value    []byte
}

// Entries returns all keys that a backup needs, sorted, as they were at one moment. It reads them
// through the leader, like the snapshot of Watch. It leaves out deleted keys, identity and probe.
func (s *Store) Entries(ctx context.Context) ([]Entry, error) {
	l, _, err := s.load(ctx)
	if err != nil {
		return nil, err
	}
	var all []Entry
	for subject, m := range l.messages {
		key := strings.TrimPrefix(subject, s.prefix)
		if key == identityKey || key == probeKey || removed(header(m.Header)) != "" {
			continue
		}
		all = append(all, Entry{key, m.Seq, m.Data})
	}
	slices.SortFunc(all, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return all, nil
}

// Restored says what Restore did with one key.
type Restored struct {
	Key     string
	Changed bool
	What    string // for people
	Warning string // a problem that Restore has found; usually empty
}

// restoreTries limits the attempts at one key, because others may write it at the same time.
const restoreTries = 100

// Restore adds the entries that the bucket lacks. It never takes anything back: an existing app
// record keeps its owner, and its epochs never go down. Restore skips
// sessions, because each belongs to one run of a node. With plan, Restore changes nothing and only
// reports what it would do.
func (s *Store) Restore(ctx context.Context, entries []Entry, plan bool) ([]Restored, error) {
	var all []Restored
	for _, e := range entries {
		r, err := s.restore(ctx, e, plan)
		if err != nil {
			return all, fmt.Errorf("restore %s: %w", e.Key, err)
		}
		all = append(all, r)
	}
	return all, nil
}

func (s *Store) restore(ctx context.Context, e Entry, plan bool) (Restored, error) {
	key, cell := keyOf(e.Key)
	switch {
	case e.Key == identityKey || e.Key == probeKey:
		return Restored{Key: e.Key, What: "skipped: it belongs to the old bucket"}, nil
	case cell && key.Kind == policy.KeyNode:
		return Restored{Key: e.Key, What: "skipped: it belongs to one run of a node"}, nil
	case cell && key.Kind == policy.KeyApp:
		return s.restoreApp(ctx, key, e, plan)
	case e.Key == LoginsKey:
		return s.restoreLogins(ctx, e, plan)
	}
	return s.restoreValue(ctx, e, plan)
}

// restoreValue writes a key if the bucket lacks it.
func (s *Store) restoreValue(ctx context.Context, e Entry, plan bool) (Restored, error) {
	value, rev, err := s.ReadKey(ctx, e.Key)
	switch {
	case err != nil:
		return Restored{}, err
	case value != nil:
		return Restored{Key: e.Key, What: "skipped: the cluster has one", Warning: otherSpecs(e, value)}, nil
	case plan:
		return Restored{Key: e.Key, Changed: true, What: "written"}, nil
	}
	_, outcome, err := s.CASKey(ctx, e.Key, e.Value, rev, uuid.NewString())
	switch outcome {
	case policy.OutcomeOK:
		return Restored{Key: e.Key, Changed: true, What: "written"}, nil
	case policy.OutcomeRefused:
		return Restored{Key: e.Key, What: "skipped: the cluster has one"}, nil
	}
	return Restored{}, err
}

// otherSpecs returns a warning if the entry is a specification, and the cluster's differs from it.
// Restore can't know which of the two is wanted.
func otherSpecs(e Entry, current []byte) string {
	key := policy.ConfigKey()
	if e.Key != key.String() {
		return ""
	}
	old, now := decode(key, e.Revision, e.Value).Config, decode(key, e.Revision, current).Config
	if old == nil || now == nil {
		return ""
	}
	var other []string
	for _, was := range old.Effective() {
		if is := now.Spec(was.App); is == nil || is.Canonical() != was.Canonical() {
			other = append(other, was.Term())
		}
	}
	if len(other) == 0 {
		return ""
	}
	return "the cluster keeps its own lists and rules. The backup has others: " + strings.Join(other, ", ") +
		". To use them, write them into the configuration. Then run: regent config apply FILE"
}

// restoreLogins adds the logins of the backup. A login that was revoked in the backup becomes
// revoked.
func (s *Store) restoreLogins(ctx context.Context, e Entry, plan bool) (Restored, error) {
	old, err := decodeLogins(e.Value)
	if err != nil {
		return Restored{Key: e.Key, What: "skipped: damaged in the backup", Warning: "revoked logins may work again, because the backup's list is damaged: " + err.Error()}, nil
	}
	for range restoreTries {
		now, rev, err := s.ReadLogins(ctx)
		if err != nil {
			return Restored{}, err
		}
		next := now.Merge(old)
		if slices.Equal(now, next) {
			return Restored{Key: e.Key, What: "skipped: the cluster has all logins of the backup"}, nil
		}
		r := Restored{Key: e.Key, Changed: true, What: "written: the cluster has the logins and revocations of the backup too",
			Warning: "a login that was revoked after the backup may work again. To check, run: regent cookie logins. To end all logins, run: regent cookie rotate"}
		if plan {
			return r, nil
		}
		switch outcome, err := s.WriteLogins(ctx, next, rev); outcome {
		case policy.OutcomeOK:
			return r, nil
		case policy.OutcomeUnknown:
			return Restored{}, err
		}
	}
	return Restored{}, errors.New("the list of logins changes faster than it can be written")
}

// restoreApp makes sure that the app's next epoch is above all epochs of the backup. If the cluster
// has lost them, it has also lost those given after the backup. So restoreApp skips policy.EpochGap.
func (s *Store) restoreApp(ctx context.Context, key policy.Key, e Entry, plan bool) (Restored, error) {
	old := decode(key, e.Revision, e.Value)
	if old.App == nil {
		return Restored{Key: e.Key, What: "skipped: unusable in the backup", Warning: "the backup's record of " + key.Name + " can't be used: " + old.Unusable()}, nil
	}
	high := highest(old.App)
	for range restoreTries {
		now, err := s.Read(ctx, key)
		if err != nil {
			return Restored{}, err
		}
		next, r := restoredApp(now, old.App, high)
		if !r.Changed || plan {
			return r, nil
		}
		_, outcome, err := s.CAS(ctx, policy.Write{Cell: next, Expect: now.Rev, ID: uuid.NewString()})
		switch outcome {
		case policy.OutcomeOK:
			return r, nil
		case policy.OutcomeUnknown:
			return Restored{}, err
		}
	}
	return Restored{}, errors.New("its record changes faster than it can be written")
}

// highest returns the highest epoch that the app has ever had.
func highest(r *policy.AppRecord) policy.Epoch {
	return max(r.High, r.Owner.Epoch)
}

// restoredApp returns the new record of an app. The caller writes it only if Changed is set.
func restoredApp(now policy.Cell, old *policy.AppRecord, high policy.Epoch) (policy.Cell, Restored) {
	r := Restored{Key: now.Key.String()}
	var known policy.Epoch
	if now.App != nil {
		known = highest(now.App)
	}
	switch {
	case high.Impossible(known):
		r.What, r.Warning = "skipped: damaged in the backup", fmt.Sprintf("the backup says that %s has had %d epochs, which can't be", old.App, high)
		return now, r
	case now.App != nil && known >= high:
		r.What = fmt.Sprintf("skipped: the backup is not newer (epoch %d in the cluster, %d in the backup)", known, high)
		return now, r
	case now.App != nil:
		rec := *now.App
		rec.High = high + policy.EpochGap
		r.Changed, r.What = true, fmt.Sprintf("the next epoch is above %d instead of %d", rec.High, known)
		if rec.Owner.Node != "" && rec.Owner.Epoch < high {
			r.Warning = fmt.Sprintf("%s runs at %s with epoch %d, below the %d of the backup: stop it and start it again", old.App, rec.Owner.Node, rec.Owner.Epoch, high)
		}
		return policy.Cell{Key: now.Key, App: &rec}, r
	case now.Newer:
		r.What, r.Warning = "left alone", fmt.Sprintf("the record of %s was %s", old.App, policy.ByNewer)
		return now, r
	case !now.Absent():
		r.What, r.Warning = "skipped: damaged", fmt.Sprintf("the record of %s is damaged (%s). The nodes repair it. Then run this command again", old.App, now.Damaged)
		return now, r
	}
	high += policy.EpochGap
	r.Changed, r.What = true, fmt.Sprintf("written: no node runs it, and its next epoch is above %d", high)
	return policy.Cell{Key: now.Key, App: &policy.AppRecord{
		App: old.App, High: high, Want: old.Want, Pinned: old.Pinned, Since: old.Since, From: old.From,
	}}, r
}
