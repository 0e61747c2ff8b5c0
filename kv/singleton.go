package kv

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/node"
)

const singletonPrefix = "singleton."

func singletonKey(name policy.App) string { return singletonPrefix + node.Token(string(name)) }

// singleton decodes the record of a singleton. It never fails: an unreadable value is no record.
func (s *Store) singleton(m message) candidate.Stored {
	stored, r := candidate.Stored{Rev: m.Seq}, &candidate.Record{}
	err := checkVersion(m.value())
	if stored.Newer = errors.Is(err, ErrNewer); err == nil {
		r.Extra, err = policy.DecodeObject(m.value(), r)
	}
	_, badName := policy.ParseApp(string(r.Name))
	validTTL := r.TTL > 0 && time.Duration(r.TTL) <= policy.TTLMax
	if err == nil && badName == nil && s.Key(m.Subject) == singletonKey(r.Name) && validTTL && (r.Owner == "" || checkNames(r.Owner) == nil) {
		stored.Record = r
	}
	return stored
}

// ReadSingleton asks the leader for the record of a singleton, without its age. The answer may be old, as that of Read.
func (s *Store) ReadSingleton(ctx context.Context, name policy.App) (candidate.Stored, error) {
	m, err := s.records.last(ctx, s.prefix+singletonKey(name))
	return s.singleton(m), wrap(err, "read %s", singletonKey(name))
}

// Look carries out a candidate.Look. It fails with ErrNoBucket if the bucket or its identity is missing.
func (s *Store) Look(ctx context.Context, name policy.App, look candidate.Look) (l candidate.Looked, err error) {
	via := s.through(look.Alt)
	defer func() { s.noteFailure(via, err) }()
	terms := termReads{server: via.nc.ConnectedServerId()}
	var record, config, identity message
	var info *jetstream.StreamInfo
	atOnce := func(all ...func() error) error {
		return cmp.Or(async.Map(all, func(request func() error) error { return request() })...)
	}
	read := func(key string, into *message) func() error {
		return func() (err error) { *into, err = via.last(ctx, s.prefix+key); return err }
	}
	if err := atOnce(read(singletonKey(name), &record), read(policy.ConfigKey().String(), &config), read(termKey, &terms.record)); err != nil {
		return l, err
	}
	// The identity comes after the record. So if the identity is a known one, the record is not from a later bucket.
	if err := atOnce(read(identityKey, &identity), func() (err error) { info, err = via.info(ctx, ""); return err }); err != nil {
		return l, err
	}
	id := parseIdentity(identity)
	if !id.valid {
		return l, ErrNoBucket
	}
	l.Stored, l.Bucket, l.Floor = s.singleton(record), identityOf(info.Created, id.ID), id.Floor
	if l.BucketAge = info.TimeStamp.Sub(identity.Time); record.Seq > 0 {
		l.Age = max(info.TimeStamp.Sub(record.Time), 0)
	}
	var began time.Time
	terms.info = info
	if l.Term, began, err = s.term(via, terms); err != nil {
		return l, err
	}
	if l.Restarted = began.After(identity.Time); l.Restarted {
		l.TermAge = info.TimeStamp.Sub(began)
	}
	if l.Record == nil && l.Rev > 0 { // the earlier revisions of a deleted or damaged record still have its epoch
		err := via.scan(ctx, record.Subject, 0, 1, func(m message) error {
			if old := s.singleton(m).Record; old != nil && !old.Epoch.Impossible(0) {
				l.Floor = max(l.Floor, old.Epoch)
			}
			return nil
		})
		if err != nil {
			return l, err
		}
	}
	if spec := config.record(policy.ConfigKey()).Config; spec != nil && spec.Spec(name) != nil {
		l.Configured = slices.Concat(spec.Spec(name).Groups...)
	}
	return l, s.checkSettings(info.Config)
}

// WriteSingleton carries out a candidate.Write. The outcomes are those of CAS.
func (s *Store) WriteSingleton(ctx context.Context, w candidate.Write) (policy.Revision, policy.Outcome, error) {
	value, err := policy.EncodeObject(w.Record, w.Record.Extra)
	if err != nil {
		return 0, policy.OutcomeUnknown, err
	}
	via := s.through(w.Alt)
	rev, outcome, err := s.write(ctx, via, singletonKey(w.Record.Name), value, &w.Expect, "")
	s.noteFailure(via, err)
	return rev, outcome, err
}

// SubscribeSingleton calls changed() for each write of a singleton's record. Writes may be missed.
func (s *Store) SubscribeSingleton(name policy.App, changed func(candidate.Stored)) (*nats.Subscription, error) {
	return s.records.nc.Subscribe(s.republished()+singletonKey(name), func(msg *nats.Msg) {
		if m, ok := s.parseRepublished(msg); ok {
			changed(s.singleton(m))
		}
	})
}

// ReadSingletons asks the leader for the records of all singletons, sorted by name.
func (s *Store) ReadSingletons(ctx context.Context) (all []candidate.Stored, _ error) {
	return s.readSingletons(ctx, singletonPrefix+">")
}

// singletonReadsMax is how many records are read at once. One program may have hundreds, and a status must not take a round trip for each.
const singletonReadsMax = 16

func (s *Store) readSingletons(ctx context.Context, keys string) ([]candidate.Stored, error) {
	info, err := s.records.info(ctx, s.prefix+keys)
	if err != nil {
		return nil, wrap(err, "read the singletons")
	}
	subjects := slices.Collect(maps.Keys(info.State.Subjects))
	found := make([]message, len(subjects))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(singletonReadsMax)
	for i, subject := range subjects {
		reads.Go(func() (err error) { found[i], err = s.records.last(ctx, subject); return err })
	}
	if err := reads.Wait(); err != nil {
		return nil, wrap(err, "read the singletons")
	}
	byKey := map[string]message{}
	for i, subject := range subjects {
		byKey[s.Key(subject)] = found[i]
	}
	return s.listSingletons(byKey, info.TimeStamp), nil
}

func (s *Store) listSingletons(byKey map[string]message, now time.Time) (all []candidate.Stored) {
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if m := byKey[key]; strings.Count(key, ".") == 1 {
			stored := s.singleton(m)
			stored.Age, stored.Written, stored.Forgotten = now.Sub(m.Time), policy.TimeOf(m.Time), byKey[key+forgottenSuffix].forgets(stored)
			stored.Missing = s.missing(byKey[key+missingSuffix])
			if stored.Record != nil {
				found, _ := s.jobs.decode(stored.Record.Name, byKey[key+jobSuffix]) // a newer record is not usable either
				stored.Job = found.orNil()
			}
			all = append(all, stored)
		} else if missing := s.missing(m); missing != nil && byKey[singletonKey(missing.Name)].Seq == 0 { // the job has never run
			all = append(all, candidate.Stored{Missing: missing})
		}
	}
	return all
}

// WatchedSingletons returns the singletons that Watch has seen, sorted by name. The age of a record that was written
// while Watch did not follow the bucket depends on the clock of the server.
func (s *Store) WatchedSingletons() (all []candidate.Stored) {
	byKey := map[string]message{}
	for key, m := range s.listed.Range {
		byKey[key.(string)] = m.(message)
	}
	return s.listSingletons(byKey, time.Now())
}

// WatchedSingleton returns the last record that Watch has seen, even in an earlier bucket. Its age counts from that moment.
func (s *Store) WatchedSingleton(name policy.App) candidate.Stored {
	m := lastSeen(&s.singletons, singletonKey(name))
	stored := s.singleton(m)
	stored.Age = time.Since(m.Time)
	return stored
}

// noteSingleton remembers a write that Watch has seen. Only a message of a snapshot has a time.
func (s *Store) noteSingleton(key string, m message) {
	seen := m
	if seen.Time = time.Now(); m.Time.IsZero() || m.Time.After(seen.Time) {
		m = seen
	}
	if lastSeen(&s.singletons, key).Seq != m.Seq {
		s.singletons.Store(key, seen)
	}
	if lastSeen(&s.listed, key).Seq != m.Seq {
		s.listed.Store(key, m)
	}
}
