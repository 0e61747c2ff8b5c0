package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// A feed loads a snapshot with a few requests, however many keys there are. It is a consumer of the kind that feeds mirrors:
// only the stream's leader creates one, and it needs neither the meta leader nor a disk. nats-server does not offer that kind
// to clients, so only the voters get such a request. See docs/dev/nats-server.md.
//
// The consumer sends the last message of each key, and then each new one, all in order. It skips a message only if the bucket
// has a newer one of the same key by then. So a snapshot is exact if the client
//  1. asks the leader for its last revision, after it has received the message behind the last gap, and
//  2. receives all messages up to that revision without another gap.
//
// The consumer's count of pending messages proves nothing, because it lags behind the writes.
type feed struct {
	store    *Store
	via      stream
	created  time.Time // of the bucket
	consumer string
	messages chan *nats.Msg

	count  uint64             // messages received
	seq    policy.Revision    // of the last one
	newest map[string]message // by key
}

const (
	feedWindow = snapshotReaders // unacknowledged messages; on a slow link, more would delay the answers to renewals
	feedBuffer = 1024            // the server can exceed the window: it counts a message that the bucket has dropped as acknowledged
	feedRounds = 10              // how often a feed asks the leader
)

// errNoFeed means that the snapshot must be read key by key.
var errNoFeed = errors.New("the feed gives no exact snapshot")

// errOtherBucket means that the snapshot must begin again.
var errOtherBucket = fmt.Errorf("%w: the bucket was replaced or set back meanwhile, or two leaders have answered", ErrNoQuorum)

// feedSnapshot is like fillSnapshot. It leaves snap as it is if it fails.
func (s *Store) feedSnapshot(ctx context.Context, via stream, snap *snapshot, subjects map[string]uint64) error {
	f := &feed{store: s, via: via, created: snap.created, messages: make(chan *nats.Msg, feedBuffer), newest: map[string]message{}}
	sub, err := via.nc.ChanSubscribe(via.nc.NewInbox(), f.messages)
	if err != nil {
		return errNoFeed
	}
	defer func() { _ = sub.Unsubscribe() }() // the server then removes the consumer
	filters := s.feedFilters(subjects)
	if err := f.open(ctx, sub.Subject, filters); err != nil {
		return err
	}
	if _, err := f.readTo(ctx, snap.seq); err != nil {
		return err
	}
	for range feedRounds {
		for range len(f.messages) { // gaps among these need no round of their own
			if err := f.take(<-f.messages); err != nil {
				return err
			}
		}
		info, err := f.askLeader(ctx, s.prefix+">", f.seq)
		if err != nil {
			return err
		}
		end := policy.Revision(info.State.LastSeq)
		if !slices.Equal(s.feedFilters(info.State.Subjects), filters) {
			return errNoFeed
		}
		gap, err := f.readTo(ctx, end)
		if err != nil {
			return err
		}
		if newest, complete := f.pick(info.State.Subjects); complete && !gap {
			snap.seq, snap.newest = end, newest
			return nil
		}
	}
	return errNoFeed
}

// feedFilters returns a filter for each kind of key among the subjects, except for handovers.
func (s *Store) feedFilters(subjects map[string]uint64) []string {
	filters := map[string]bool{}
	for subject := range subjects {
		if kind, _, more := strings.Cut(s.Key(subject), "."); !more {
			filters[subject] = true
		} else if !isHandover(s.Key(subject)) {
			filters[s.prefix+kind+".>"] = true
		}
	}
	return slices.Sorted(maps.Keys(filters))
}

func (f *feed) open(ctx context.Context, inbox string, filters []string) error {
	var created struct{ Name string }
	err := f.via.call(ctx, "CONSUMER.CREATE."+f.via.name, object{"stream_name": f.via.name, "config": object{
		"direct": true, "deliver_subject": inbox, "deliver_policy": "last_per_subject", "filter_subjects": filters,
		"ack_policy": "all", "max_ack_pending": feedWindow,
	}}, &created)
	if f.consumer = created.Name; err != nil && !errors.Is(err, ErrNoAnswer) { // a busy leader must not get a request for each key as well
		return errNoFeed
	}
	return err
}

// askLeader is like info, but fails unless the leader has the same bucket, at least up to a revision.
func (f *feed) askLeader(ctx context.Context, filter string, least policy.Revision) (*jetstream.StreamInfo, error) {
	info, err := f.via.info(ctx, filter)
	if err == nil && (policy.Revision(info.State.LastSeq) < least || !info.Created.Equal(f.created)) {
		return nil, errOtherBucket
	}
	return info, err
}

// readTo receives messages until it has reached a revision. gap is true if the consumer has skipped one on the way.
func (f *feed) readTo(ctx context.Context, end policy.Revision) (gap bool, _ error) {
	for asked := time.Now(); f.seq < end; {
		if time.Since(asked) > patienceMax { // another bucket could send its renewals for days before it has that revision
			if _, err := f.askLeader(ctx, "", end); errors.Is(err, errOtherBucket) { // on a slow link, the answer may come too late
				return gap, err
			}
			asked = time.Now()
		}
		before := f.seq
		m := f.await(ctx, f.via)
		if m == nil { // after a message that the bucket has dropped, the consumer may sleep until the next write
			if probe, err := f.store.Probe(ctx); err != nil || probe <= end {
				return gap, cmp.Or(err, errOtherBucket)
			}
			if m = f.await(ctx, f.store.records); m == nil { // no more patience: the leader has just answered
				return gap, ErrNoAnswer
			}
		}
		if err := f.take(m); err != nil {
			return gap, err
		}
		gap = gap || f.seq != before+1
	}
	return gap, nil
}

// await returns the next message, or nil if none comes in the time of one request.
func (f *feed) await(ctx context.Context, via stream) *nats.Msg {
	if len(f.messages) > 0 {
		return <-f.messages
	}
	ctx, cancel := via.limitAttempt(ctx)
	defer cancel()
	select {
	case m := <-f.messages:
		return m
	case <-ctx.Done():
		return nil
	}
}

// take fails if a message was lost or repeated, or if two leaders have each created a consumer.
func (f *feed) take(m *nats.Msg) error {
	about, err := m.Metadata()
	if f.count++; err != nil || about.Consumer != f.consumer || about.Sequence.Consumer != f.count || about.Sequence.Stream <= uint64(f.seq) {
		return errNoFeed
	}
	if len(m.Data) == 0 {
		m.Data = nil // as in the leader's answers
	}
	f.seq = policy.Revision(about.Sequence.Stream)
	f.newest[f.store.Key(m.Subject)] = message{Subject: m.Subject, Seq: f.seq, Data: m.Data, Time: about.Timestamp.UTC(), header: m.Header}
	if f.count%(feedWindow/2) == 0 {
		_ = m.Respond(nil) // acknowledges all messages so far; if that is lost, the feed falls silent
	}
	return nil
}

// pick returns the newest message of each subject. One can be missing, because the leader lists the subjects a moment
// after it has read its last revision.
func (f *feed) pick(subjects map[string]uint64) (_ map[string]message, complete bool) {
	newest := make(map[string]message, len(subjects))
	for subject := range subjects {
		key := f.store.Key(subject)
		m, found := f.newest[key]
		if isHandover(key) {
			m = message{Subject: subject, Seq: f.seq, unread: true}
		} else if !found {
			return nil, false
		}
		newest[key] = m
	}
	return newest, true
}
