package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

const (
	eventMaxAge   = 30 * 24 * time.Hour
	eventMaxBytes = 64 << 20
	eventMaxSize  = 64 << 10
	eventReaders  = 64              // requests for events at the same time
	eventPoll     = 2 * time.Second // time between reads when no message announces an event
)

// Ledger is the event stream of one cluster. Its methods are safe for concurrent use.
type Ledger struct {
	store  *Store
	stream string
	prefix string // subject prefix: "regent.CLUSTER.event."
}

// OpenLedger opens the event stream. If there is none, it creates one with as many replicas as the
// bucket of s. It retries until ctx ends. Errors that end Open at once end it too.
func OpenLedger(ctx context.Context, s *Store) (*Ledger, error) {
	l := ledgerOf(s)
	if err := s.persist(ctx, func(bool) error { return l.createOrCheck(ctx) }); err != nil {
		return nil, fmt.Errorf("open event stream %q: %w", l.stream, err)
	}
	return l, nil
}

// BindLedger is like OpenLedger but creates nothing. Without a stream Read fails with ErrNoBucket.
func BindLedger(s *Store) *Ledger { return ledgerOf(s) }

// FindLedger is like BindLedger, for people who may read the history but not the records.
func FindLedger(ctx context.Context, nc *nats.Conn, opts Options) (*Ledger, error) {
	s := newStore(nc, opts)
	if err := s.persist(ctx, func(bool) error { return s.check(ctx) }, ErrNoBucket); err != nil {
		return nil, fmt.Errorf("open bucket %q: %w", s.bucket, err)
	}
	return ledgerOf(s), nil
}

func ledgerOf(s *Store) *Ledger {
	return &Ledger{store: s, stream: s.bucket + "_events", prefix: "regent." + s.opts.Cluster + ".event."}
}

func (l *Ledger) createOrCheck(ctx context.Context) error {
	err := l.check(ctx)
	if !errors.Is(err, ErrNoBucket) {
		return err
	}
	if err := l.store.create(ctx, l.config()); err != nil && !errors.Is(err, errInUse) {
		return err
	}
	return l.check(ctx)
}

// check accepts other limits than those of config: operators may change them.
func (l *Ledger) check(ctx context.Context) error {
	info, err := l.store.api.info(ctx, l.stream, "")
	if err != nil {
		return err
	}
	got, want := fmt.Sprint(info.Config.Subjects), fmt.Sprint(l.config().Subjects)
	switch {
	case got != want:
		return fmt.Errorf("%w: subjects is %s, expected %s", ErrForeignBucket, got, want)
	case !info.Config.AllowDirect:
		return fmt.Errorf("%w: allow_direct is false, expected true", ErrForeignBucket)
	}
	return nil
}

// config allows direct gets: any replica may answer reads. This is quick, and the answer may be
// slightly old. No decision uses this stream.
func (l *Ledger) config() jetstream.StreamConfig {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	return jetstream.StreamConfig{
		Name:              l.stream,
		Description:       "regent cluster " + l.store.opts.Cluster + ": history of transitions",
		Subjects:          []string{l.prefix + ">"},
		Retention:         jetstream.LimitsPolicy,
		Discard:           jetstream.DiscardOld,
		MaxMsgs:           -1,
		MaxBytes:          eventMaxBytes,
		MaxAge:            eventMaxAge,
		MaxConsumers:      -1,
		MaxMsgsPerSubject: -1,
		MaxMsgSize:        eventMaxSize,
		Storage:           jetstream.FileStorage,
		Replicas:          cmp.Or(l.store.replicas, 1),
		Duplicates:        dedupe,
		AllowDirect:       true,
	}
}

// Append adds an event and returns its sequence. If the event has a Life, repeated calls within two
// minutes add it only once. After an error the event may have been added.
func (l *Ledger) Append(ctx context.Context, e audit.Event) (uint64, error) {
	e.Seq, e.Time = 0, e.Time.UTC()
	body, err := policy.EncodeJSON(e)
	if err != nil {
		return 0, fmt.Errorf("append event: %w", err)
	}
	msg := nats.NewMsg(l.prefix + string(e.Type) + "." + nameToken(e))
	msg.Data = body
	if e.Life != "" {
		msg.Header.Set(jetstream.MsgIDHeader, e.ID())
	}
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	seq, err := publish(ctx, l.store.api.nc, l.stream, msg)
	if err != nil {
		return 0, fmt.Errorf("append event: %w", err)
	}
	return seq, nil
}

// nameToken is the last part of an event's subject: the app, or the node if there is no app.
func nameToken(e audit.Event) string {
	return cmp.Or(node.Token(string(e.App)), node.Token(string(e.Node)), "_")
}

// EventFilter selects events. A zero field selects all.
type EventFilter struct {
	Since time.Time // by the clock of the server that stored the event
	App   policy.App
	Node  node.Name // the event's Node or From
}

func (f EventFilter) match(e audit.Event) bool {
	return (f.App == "" || e.App == f.App) && (f.Node == "" || e.Node == f.Node || e.From == f.Node)
}

// Read calls each with the selected events, oldest first. If each returns an error, Read stops and
// returns that error. Read skips entries that are no events.
func (l *Ledger) Read(ctx context.Context, f EventFilter, each func(audit.Event) error) error {
	r := l.reader(f)
	if err := r.readAll(ctx, each); err != nil {
		return fmt.Errorf("read events: %w", err)
	}
	return nil
}

// Follow is like Read, but then waits for new events. It continues through outages until the
// context ends or each returns an error, and returns the cause.
func (l *Ledger) Follow(ctx context.Context, f EventFilter, each func(audit.Event) error) error {
	news := make(chan *nats.Msg, 1) // only the arrival matters, not the message
	sub, err := l.store.api.nc.ChanSubscribe(l.prefix+">", news)
	if err != nil {
		return fmt.Errorf("follow events: %w (%w)", ErrDisconnected, err)
	}
	defer func() { _ = sub.Unsubscribe() }()
	r := l.reader(f)
	for {
		err := r.readAll(ctx, each)
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("follow events: %w", context.Cause(ctx))
		case err != nil && !isAny(err, []error{ErrNoAnswer, ErrDisconnected, ErrNoQuorum}):
			return fmt.Errorf("follow events: %w", err)
		}
		awaitNews(ctx, news)
	}
}

// awaitNews waits until a message announces a new event, then a moment longer: the message arrives
// before the stream has stored the event. Without a message it returns after eventPoll.
func awaitNews(ctx context.Context, news <-chan *nats.Msg) {
	t := time.NewTimer(eventPoll)
	defer t.Stop()
	select {
	case <-news:
		_ = pause(ctx, retryPause) // the caller looks at ctx
	case <-t.C:
	case <-ctx.Done():
	}
}

type eventReader struct {
	ledger  *Ledger
	filter  EventFilter
	subject string
	next    policy.Revision // 0: not begun
}

func (l *Ledger) reader(f EventFilter) *eventReader {
	subject := l.prefix + ">"
	if f.App != "" {
		subject = l.prefix + "*." + node.Token(string(f.App))
	}
	return &eventReader{ledger: l, filter: f, subject: subject}
}

func (r *eventReader) readAll(ctx context.Context, each func(audit.Event) error) error {
	if err := r.begin(ctx); errors.Is(err, errNoMessage) {
		return nil
	} else if err != nil {
		return err
	}
	for n := 1; ; n = min(2*n, eventReaders) {
		found, end, err := r.ledger.store.api.following(ctx, r.ledger.stream, r.subject, r.next, n)
		if err != nil {
			return err
		}
		for _, m := range found {
			if err := r.take(m, each); err != nil {
				return err
			}
		}
		if end {
			return nil
		}
	}
}

func (r *eventReader) begin(ctx context.Context) error {
	switch {
	case r.next > 0:
		return nil
	case r.filter.Since.IsZero():
		r.next = 1
		return nil
	}
	first, err := r.ledger.store.api.get(ctx, r.ledger.stream, getRequest{Next: r.subject, Start: &r.filter.Since})
	r.next = first.Seq
	return err
}

func (r *eventReader) take(m stored, each func(audit.Event) error) error {
	r.next = m.Seq + 1
	var e audit.Event
	if json.Unmarshal(m.Data, &e) != nil || e.Schema < 1 || e.Type == "" {
		return nil
	}
	e.Seq = uint64(m.Seq)
	if !r.filter.match(e) {
		return nil
	}
	return each(e)
}
