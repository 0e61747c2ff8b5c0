package kv

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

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

// feedSnapshot is like fillSnapshot. It leaves snap as it is if it fails.
func (s *Store) feedSnapshot(ctx context.Context, via stream, snap *snapshot, subjects map[string]uint64) error {
	f := &feed{store: s, via: via, messages: make(chan *nats.Msg, feedBuffer), newest: map[string]message{}}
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
		info, err := via.info(ctx, s.prefix+">")
		if err != nil {
			return err
		}
		end := policy.Revision(info.State.LastSeq)
		if end < f.seq || !info.Created.Equal(snap.created) || !slices.Equal(s.feedFilters(info.State.Subjects), filters) {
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

// readTo receives messages until it has reached a revision. gap is true if the consumer has skipped one on the way.
func (f *feed) readTo(ctx context.Context, end policy.Revision) (gap bool, _ error) {
	for f.seq < end {
		before := f.seq
		m := f.await(ctx)
		if m == nil { // after a message that the bucket has dropped, the consumer may sleep until the next write
			if _, err := f.store.Probe(ctx); err != nil {
				return gap, err
			}
			if m = f.await(ctx); m == nil {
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
func (f *feed) await(ctx context.Context) *nats.Msg {
	if len(f.messages) > 0 {
		return <-f.messages
	}
	ctx, cancel := f.via.limitAttempt(ctx)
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
