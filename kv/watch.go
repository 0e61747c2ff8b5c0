package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/voters/replica"
)

const (
	watchBuffer   = 8192                   // maximum number of queued changes; Watch detects an overflow as a gap
	watchGrace    = 250 * time.Millisecond // how much later than the leader's answer a change may arrive
	watchPauseMax = 500 * time.Millisecond // longest pause between failed snapshots; short, because a failover may be waiting
)

// Watch delivers a Snapshot of the bucket, and then every change in order, each with a Seq one higher. If
// it may have missed a change, it delivers Lost, and later a new Snapshot. If the bucket was replaced or
// rolled back, that Snapshot's Identity or Seq shows it. Watch returns when ctx ends or the connection is
// closed permanently.
//
// The changes come from a core NATS subject, to which the stream republishes each write. Watch does
// not use KeyValue.Watch: its JetStream consumer is silent for 10 to 18 s when its server dies.
func (s *Store) Watch(ctx context.Context, deliver func(policy.View)) error {
	nc := s.records.nc
	w := &watch{
		store:    s,
		deliver:  deliver,
		attempts: attempts{mayFeed: s.opts.OwnAccount},
		changes:  s.opts.Changes,
		status:   nc.StatusChanged(nats.CONNECTED, nats.RECONNECTING, nats.DISCONNECTED, nats.CLOSED),
	}
	defer nc.RemoveStatusListener(w.status)
	if w.changes == nil {
		changes := make(chan *nats.Msg, watchBuffer)
		sub, err := nc.ChanSubscribe(s.republished()+">", changes) // before the snapshot, so that no change is missed
		if err != nil {
			return fmt.Errorf("watch %q: %w (%w)", s.Bucket(), ErrDisconnected, err)
		}
		defer func() { _ = sub.Unsubscribe() }()
		w.changes = changes
	}
	for range len(w.changes) { // the snapshot has them
		<-w.changes
	}
	return wrap(w.run(ctx), "watch %q", s.Bucket())
}

type watch struct {
	store   *Store
	deliver func(policy.View)
	changes <-chan *nats.Msg
	status  chan nats.Status

	attempts attempts

	// These fields describe what Watch has delivered so far.
	created  time.Time
	identity policy.Identity // empty while the bucket has no valid identity
	seq      policy.Revision
	keys     map[string]policy.Revision // the last revision of every key
	renewals renewals

	redundant bool // the result of Store.Redundant before the snapshot
}

func (w *watch) run(ctx context.Context) error {
	var wait time.Duration
	var reported string
	for {
		wait = min(max(2*wait, retryPause), watchPauseMax)
		err := w.load(ctx)
		if errors.Is(err, nats.ErrConnectionClosed) && ctx.Err() == nil {
			return err
		}
		if err == nil {
			wait, reported = 0, ""
			err = w.follow(ctx)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		why := err.Error()
		if errors.Is(err, ErrForeignBucket) { // only an operator can fix this
			why += " (" + Hint(err) + ")"
		}
		if why != reported {
			reported = why
			w.deliver(policy.View{Lost: why, Identity: w.identity, Seq: w.seq})
		}
		if async.ReceiveWithin(ctx, w.status, wait) {
			wait = 0
		}
	}
}

func (w *watch) load(ctx context.Context) error {
	snap, err := w.store.patientSnapshot(ctx, &w.attempts)
	gone := isAny(err, ErrNoBucket, ErrForeignBucket) || err == nil && !parseIdentity(snap.newest[identityKey]).valid
	if gone && w.store.opts.Recreate {
		limited, cancel := context.WithTimeout(ctx, writeMax)
		defer cancel()
		if err = w.store.Ensure(limited); err == nil {
			snap, err = w.store.snapshot(ctx)
		}
	}
	if err != nil {
		return err
	}
	w.created, w.identity, w.seq, w.keys = snap.created, "", snap.seq, map[string]policy.Revision{}
	if r := parseIdentity(snap.newest[identityKey]); r.valid {
		w.identity = identityOf(snap.created, r.ID)
		w.store.floor.Store(uint64(max(r.Floor, w.store.EpochFloor()))) // a rollback may bring a lower one
	}
	w.renewals, w.redundant = renewals{}, w.store.Redundant()
	for key := range w.store.listed.Range {
		if snap.newest[key.(string)].Seq == 0 {
			w.store.listed.Delete(key)
		}
	}
	for _, side := range w.store.sides {
		side.dropMissing(snap)
	}
	v := policy.View{Snapshot: true, Identity: w.identity, Seq: w.seq, Floor: w.store.EpochFloor()}
	for _, key := range slices.Sorted(maps.Keys(snap.newest)) {
		w.add(&v, key, snap.newest[key])
	}
	w.deliver(v)
	return nil
}

func (w *watch) add(v *policy.View, key string, m message) {
	w.keys[key] = m.Seq
	if strings.HasPrefix(key, singletonPrefix) {
		w.store.noteSingleton(key, m)
	}
	for _, side := range w.store.sides {
		if side.has(key) {
			side.seen.Store(key, m)
		}
	}
	if k, ok := keyOf(key); ok {
		v.Records = append(v.Records, w.renewals.record(k, m))
	}
}

func lastSeen(watched *sync.Map, key string) message {
	seen, _ := watched.Load(key)
	m, _ := seen.(message)
	return m
}

// follow delivers changes until one is missing or may be missing, and returns the reason.
func (w *watch) follow(ctx context.Context) (lost error) {
	var asking sync.WaitGroup // askLeader runs in the background, because an election can delay its answer
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if w.store.opts.Unsynced {
		asking.Go(func() { w.store.noteTerm(ctx) })
	}
	check := cmp.Or(w.store.opts.Check, replica.CheckEvery)
	tick := time.Tick(check)
	type reply struct {
		leader policy.Revision
		err    error
	}
	var answer chan reply      // nil: no request to the leader is pending
	var grace <-chan time.Time // nil: no change is overdue
	var due, askedAt policy.Revision
	answered := time.Now()
	for lost == nil && ctx.Err() == nil {
		mustAsk := false
		select {
		case <-ctx.Done():
		case status := <-w.status:
			lost = ErrDisconnected
			if status == nats.CONNECTED {
				lost = errors.New("reconnected to NATS")
			}
		case m := <-w.changes:
			mustAsk, lost = w.receive(m)
		case <-tick: // if the newest change is lost, no gap in the sequence shows it, so ask the leader
			mustAsk = true
		case a := <-answer:
			if !errors.Is(a.err, ErrNoAnswer) || !policy.LeaderBusy(w.seq > askedAt, time.Since(answered), check) {
				lost, answered = a.err, time.Now()
			}
			if answer = nil; grace == nil && a.leader > w.seq {
				grace, due = time.After(watchGrace), a.leader
			}
		case <-grace:
			grace = nil
			if due > w.seq {
				lost = fmt.Errorf("missed changes: this node has changes up to number %d, the leader up to %d or later", w.seq, due)
			}
		}
		if mustAsk && answer == nil {
			answer, askedAt = make(chan reply, 1), w.seq
			seq, keys := w.seq, len(w.keys)
			asking.Go(func() {
				leader, err := w.askLeader(ctx, seq, keys)
				answer <- reply{leader, err}
			})
		}
	}
	return cmp.Or(lost, context.Cause(ctx))
}

// receive delivers one change. If mustAsk is true, the caller must call askLeader to check for missed
// changes.
func (w *watch) receive(republished *nats.Msg) (mustAsk bool, lost error) {
	m, ok := w.store.parseRepublished(republished)
	key, seq := w.store.Key(m.Subject), m.Seq
	switch {
	case !ok:
		return true, nil // the server did not send this message
	case seq > w.seq+1:
		return false, fmt.Errorf("missed changes: change %d came after change %d", seq, w.seq)
	case seq <= w.seq && seq > w.keys[key]:
		return false, fmt.Errorf("the bucket has reused a revision: a write of %s got revision %d, which belonged to an earlier write", key, seq)
	case seq <= w.seq:
		// Usually this message is a duplicate: it was buffered while the snapshot loaded, or two leaders
		// sent it. But the bucket may also have been rolled back.
		return seq != w.keys[key], nil
	case key == identityKey:
		return false, errors.New("the identity of the bucket was written")
	}
	w.seq = seq
	v := policy.View{Identity: w.identity, Seq: seq}
	w.add(&v, key, m)
	w.deliver(v)
	return false, nil
}

// parseRepublished reads the headers that the stream adds when it republishes a message. They come
// after the message's own headers, which may have the same names.
func (s *Store) parseRepublished(msg *nats.Msg) (m message, ok bool) {
	last := func(name string) string {
		if values := msg.Header.Values(name); len(values) > 0 {
			return values[len(values)-1]
		}
		return ""
	}
	seq, err := strconv.ParseUint(last(jetstream.SequenceHeader), 10, 64)
	m = message{Subject: last(jetstream.SubjectHeader), Seq: policy.Revision(seq), Data: msg.Data, header: msg.Header}
	return m, err == nil && seq > 0 && s.Has(m.Subject) && last(jetstream.StreamHeader) == s.records.name
}

// askLeader returns the leader's last revision. It fails if the leader has a lower revision or fewer keys
// than Watch has delivered.
func (w *watch) askLeader(ctx context.Context, seq policy.Revision, keys int) (policy.Revision, error) {
	info, err := w.store.records.info(ctx, "")
	if err != nil && !errors.Is(err, ErrNoBucket) {
		info, err = w.store.records.info(ctx, "") // retry once, because an election can make a request fail
	}
	if err != nil {
		return 0, err
	}
	w.store.observe(info)
	switch {
	case w.store.opts.Unsynced && w.store.Redundant() != w.redundant: // only a snapshot tells the node
		return 0, errors.New("the replicas or the known servers have changed")
	case !info.Created.Equal(w.created):
		return 0, errors.New("the bucket has another creation time, so it may have been replaced")
	case policy.Revision(info.State.LastSeq) < seq:
		return 0, fmt.Errorf("the leader has changes up to number %d, this node up to %d", info.State.LastSeq, seq)
	case int(info.State.NumSubjects) < keys:
		return 0, errors.New("keys were removed from the bucket") // a removal is not republished
	}
	return policy.Revision(info.State.LastSeq), nil
}
