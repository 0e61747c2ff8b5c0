package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
)

// Entry is one key of the bucket in a backup.
type Entry struct {
	Key      string
	Revision policy.Revision
	Value    []byte
}

// Entries returns all keys that a backup needs, sorted, as they were at one moment.
func (s *Store) Entries(ctx context.Context) (all []Entry, err error) {
	snap, err := s.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(snap.newest)) {
		if m := snap.newest[key]; !belongsToItsBucket(key) && m.howDeleted() == "" {
			all = append(all, Entry{key, m.Seq, m.Data})
		}
	}
	return all, nil
}

// belongsToItsBucket reports whether a key would be wrong in any other bucket.
func belongsToItsBucket(key string) bool {
	return key == identityKey || key == probeKey || key == termKey || key == RosterKey || strings.HasPrefix(key, cursorPrefix) || isHandover(key)
}

// Restored says what Restore did with one key.
type Restored struct {
	Key     string
	Changed bool
	What    string // a description of the action, for the user
	Warning string // a problem that Restore has found; usually empty
}

// restoreTries limits the attempts at one key, because others may write it at the same time.
const restoreTries = 100

// Restore adds the entries that the bucket lacks. An app keeps its owner, and its epochs never go down. If
// dryRun is true, Restore only reports what it would do.
func (s *Store) Restore(ctx context.Context, entries []Entry, dryRun bool) (all []Restored, err error) {
	for _, e := range entries {
		r, err := s.restore(ctx, e, dryRun)
		if err != nil {
			return all, wrap(err, "restore %s", e.Key)
		}
		r.Key = e.Key
		all = append(all, r)
	}
	if dryRun {
		return all, nil
	}
	floor, err := s.raiseFloor(ctx, entries)
	if err != nil {
		return all, wrap(err, "restore %s", identityKey)
	}
	dropped, err := s.restoreHandovers(ctx, entries, floor)
	return append(all, dropped...), wrap(err, "restore the state of an app")
}

// raiseFloor protects the apps whose first start came after the backup. The backup has no record of them.
// It returns the bucket's floor.
func (s *Store) raiseFloor(ctx context.Context, entries []Entry) (policy.Epoch, error) {
	floor := policy.RestoreGap
	for _, e := range entries {
		if key, isRecord := keyOf(e.Key); isRecord {
			if app := decode(key, e.Revision, e.Value).App; app != nil && !highestEpoch(app).Impossible(floor) {
				floor = max(floor, highestEpoch(app)+policy.RestoreGap)
			}
		}
	}
	id, err := s.readIdentity(ctx)
	if err != nil || !id.valid || id.Floor >= floor {
		return id.Floor, err
	}
	id.Floor = floor
	return floor, mustWrite(s.writeJSON(ctx, identityKey, id, id.extra, id.rev))
}

func (s *Store) restore(ctx context.Context, e Entry, dryRun bool) (Restored, error) {
	for range restoreTries {
		now, err := s.records.last(ctx, s.prefix+e.Key)
		if err != nil {
			return Restored{}, err
		}
		value, r, err := s.merge(now, e)
		if err != nil || !r.Changed || dryRun {
			return r, err
		}
		if _, outcome, err := s.CASKey(ctx, e.Key, value, now.Seq, ""); outcome != policy.OutcomeRefused {
			return r, err
		}
	}
	return Restored{}, errors.New("the record changes faster than it can be written")
}

// merge combines a key's current value with the backup's. The new value is valid only if r.Changed is set.
func (s *Store) merge(now message, e Entry) (value []byte, r Restored, err error) {
	switch key, isRecord := keyOf(e.Key); {
	case belongsToItsBucket(e.Key):
		r.What = "skipped: it belongs to the old bucket"
	case e.Key == LoginsKey:
		return mergeLogins(now.value(), e.Value)
	case isRecord && key.Kind == policy.KeyNode:
		r.What = "skipped: it belongs to one run of a node"
	case isRecord && key.Kind == policy.KeyApp:
		old := decode(key, e.Revision, e.Value)
		if old.App == nil {
			r.What, r.Warning = "skipped: unusable in the backup", "the backup's record of "+key.Name+" can't be used: "+old.Unusable()
			break
		}
		var next policy.Record
		if next, r = mergeApp(now.record(key), old.App); r.Changed {
			value, err = encode(next)
		}
	case isRecord && key.Kind.HoldsOrder():
		value, r = e.Value, mergeOrder(now.record(key), decode(key, e.Revision, e.Value).Order)
	case now.value() == nil && strings.HasPrefix(e.Key, "name."):
		var old GlobalName
		if json.Unmarshal(e.Value, &old) != nil || old.Epoch.Impossible(0) {
			r.What = "skipped: unusable in the backup"
			break
		}
		r = Restored{Changed: true, What: fmt.Sprintf("written: the name is free, and its next epoch is above %d", old.Epoch+policy.RestoreGap)}
		value, err = policy.EncodeJSON(GlobalName{Name: old.Name, Epoch: old.Epoch + policy.RestoreGap})
	case now.value() == nil && s.jobs.has(e.Key):
		return s.restoredJob(e)
	case now.value() == nil && isSingletonJob(e.Key):
		return s.restoredSingletonJob(e)
	case now.value() == nil && s.stamps.has(e.Key):
		return s.restoredStamps(e)
	case now.value() == nil:
		value, r = e.Value, Restored{Changed: true, What: "written"}
	default:
		r.What = "skipped: the cluster has this record already"
		if key == policy.ConfigKey() {
			r.Warning = specWarning(now.record(key).Config, e)
		}
	}
	return value, r, err
}

// mergeOrder keeps the later of two orders. It never restores a start: the app would run before the operator
// has restored its data.
func mergeOrder(now policy.Record, old *policy.Order) Restored {
	switch {
	case old == nil:
		return Restored{What: "skipped: unusable in the backup"}
	case now.Order == nil && !now.Absent(), now.Order != nil && now.Order.Serial >= old.Serial:
		return Restored{What: "skipped: the cluster has this record already"}
	case old.Is(policy.OrderStart):
		return Restored{What: "skipped: a restore starts no app. When the app has its data, run: regent start " + old.Name}
	}
	return Restored{Changed: true, What: "written: " + old.Sentence(nil)}
}

// specWarning returns a warning if the cluster's specification differs from the backup's. Restore
// can't know which of the two is wanted.
func specWarning(now *policy.SpecRecord, backup Entry) string {
	old := decode(policy.ConfigKey(), backup.Revision, backup.Value).Config
	if old == nil || now == nil {
		return ""
	}
	if converted, ok := policy.FromFirstRelease(backup.Value, "", now.Effective()); ok {
		old = converted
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
		". To use them, write them into the configuration. Then run: regent apply FILE"
}

// mergeLogins adds the logins and the revocations of the backup.
func mergeLogins(current, backup []byte) ([]byte, Restored, error) {
	old, err := decodeLogins(backup)
	if err != nil {
		return nil, Restored{What: "skipped: damaged in the backup",
			Warning: "revoked logins may work again, because the backup's list is damaged: " + err.Error()}, nil
	}
	now, err := decodeLogins(current)
	if err != nil && current != nil {
		return nil, Restored{}, err
	}
	next := now.Merge(old)
	if slices.Equal(now, next) {
		return nil, Restored{What: "skipped: the cluster has all logins of the backup"}, nil
	}
	value, err := policy.EncodeJSON(loginsRecordOf(next))
	return value, Restored{Changed: true, What: "written: the cluster has the logins and revocations of the backup too",
		Warning: "a login that was revoked after the backup may work again. " +
			"To check, run: regent cookie logins. To end all logins, run: regent cookie rotate"}, err
}

// highestEpoch returns the highest epoch that the app has ever had.
func highestEpoch(r *policy.AppRecord) policy.Epoch { return max(r.High, r.Owner.Epoch) }

// mergeApp makes sure that the app's next epoch is above all epochs of the backup. The app may
// have had more epochs after the backup was made, so mergeApp adds policy.RestoreGap.
func mergeApp(now policy.Record, old *policy.AppRecord) (next policy.Record, r Restored) {
	next.Key = now.Key
	high, known := highestEpoch(old), highestEpoch(cmp.Or(now.App, &policy.AppRecord{}))
	switch {
	case high.Impossible(known):
		r.What, r.Warning = "skipped: damaged in the backup", fmt.Sprintf("the backup says that %s has had %d epochs, which is impossible", old.App, high)
	case now.App != nil && known >= high:
		r.What = fmt.Sprintf("skipped: the backup is not newer (epoch %d in the cluster, %d in the backup)", known, high)
	case now.App != nil:
		rec := *now.App
		rec.High = high + policy.RestoreGap
		r.Changed, r.What = true, fmt.Sprintf("the next epoch is above %d instead of %d", rec.High, known)
		if rec.Owner.Node != "" && rec.Owner.Epoch < high {
			r.Warning = fmt.Sprintf("%s runs on %s with epoch %d, but the backup has epoch %d. Stop the app and start it again", old.App, rec.Owner.Node, rec.Owner.Epoch, high)
		}
		next.App = &rec
	case now.Newer:
		r.What, r.Warning = "left alone", fmt.Sprintf("the record of %s was %s", old.App, policy.ByNewer)
	case !now.Absent():
		r.What, r.Warning = "skipped: damaged", fmt.Sprintf("the record of %s is damaged (%s). Wait until the nodes repair it. Then run this command again", old.App, now.Damaged)
	default:
		next.App = &policy.AppRecord{App: old.App, High: high + policy.RestoreGap, Want: old.Want, Order: old.Order, Pinned: old.Pinned, Since: old.Since, From: old.From, Ran: old.Ran}
		r.Changed, r.What = true, fmt.Sprintf("written: no node runs it, and its next epoch is above %d", next.App.High)
	}
	return next, r
}
