package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

const (
	eventReaders = 64              // how many events may be under way; on a slow link, more would delay the pings too long
	eventPoll    = 2 * time.Second // time between reads when no message announces an event
)

// History is the history of one cluster: a stream of events for operators to read. Nodes never base a
// decision on it. The methods are safe for concurrent use.
type History struct {
	stream
	prefix string // subject prefix of all events
	skims  bool   // the login has all rights; see skim
}

// HistoryStream returns the name of the stream with a cluster's history.
func HistoryStream(cluster string) string { return "regent_" + cluster + "_events" }

// BindHistory returns the history without asking the server. If the history does not exist, Read fails
// with ErrNoBucket.
func BindHistory(s *Store) *History {
	return &History{s.events, "regent." + s.opts.Cluster + ".event.", s.opts.OwnAccount}
}

// Subjects returns the wildcard that matches all events.
func (h *History) Subjects() string { return h.prefix + ">" }

// FindHistory is like BindHistory, for people who may read the history but not the records.
func FindHistory(ctx context.Context, nc *nats.Conn, opts Options) (*History, error) {
	s := newStore(nc, opts)
	if err := s.retry(ctx, func(bool) error { return s.checkBucket(ctx) }, ErrNoBucket); err != nil {
		return nil, wrap(err, "open bucket %q", s.Bucket())
	}
	return BindHistory(s), nil
}

// OpenHistory creates the history, or checks the existing one. It retries as Open does.
func OpenHistory(ctx context.Context, s *Store) (*History, error) {
	h := BindHistory(s)
	config := jetstream.StreamConfig{
		Name:              h.name,
		Description:       "regent cluster " + s.opts.Cluster + ": history of transitions",
		Subjects:          []string{h.prefix + ">"},
		Discard:           jetstream.DiscardOld,
		MaxMsgs:           -1,
		MaxAge:            30 * 24 * time.Hour,
		MaxConsumers:      -1,
		MaxMsgsPerSubject: -1,
		MaxMsgSize:        64 << 10,
		Storage:           jetstream.FileStorage,
		Replicas:          max(int(s.replicas.Load()), 1),
		Duplicates:        dedupe,
		AllowDirect:       true,
	}
	if err := s.retry(ctx, func(bool) error { return h.ensure(ctx, s, config) }); err != nil {
		return nil, wrap(err, "open event stream %q", h.name)
	}
	return h, nil
}

// ensure creates the stream or checks it. It accepts limits that differ from the defaults, because
// operators may change them.
func (h *History) ensure(ctx context.Context, s *Store, want jetstream.StreamConfig) error {
	info, err := h.info(ctx, "")
	if errors.Is(err, ErrNoBucket) {
		sizes := historySizes
		if s.opts.OwnAccount {
			sizes = []int64{64 << 20}
		}
		if err = s.create(ctx, h.stream, want, sizes); err == nil || errors.Is(err, errInUse) {
			info, err = h.info(ctx, "")
		}
	}
	switch {
	case err != nil:
		return err
	case !slices.Equal(info.Config.Subjects, want.Subjects):
		return fmt.Errorf("%w: subjects is %s, expected %s", ErrForeignBucket, info.Config.Subjects, want.Subjects)
	case !info.Config.AllowDirect:
		return fmt.Errorf("%w: allow_direct is false, expected true", ErrForeignBucket)
	}
	return nil
}

// Append adds an event and returns its sequence. If the event has a Process, repeated calls within two
// minutes add it only once. The report of a death is added only once, even days later. After an error
// the event may have been added.
func (h *History) Append(ctx context.Context, e audit.Event) (uint64, error) {
	msg, err := h.message(e)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, writeMax)
	defer cancel()
	if e.ReportsDeath() {
		if seq, err := h.findDeath(ctx, msg.Subject, e); seq != 0 || err != nil {
			return seq, wrap(err, "append event")
		}
	}
	for pause := busyPause; ; pause = min(2*pause, retryPause) { // another reporter may be adding the same event
		seq, err := h.publish(ctx, msg)
		if !errors.Is(err, errBusy) || !async.Sleep(ctx, pause) {
			return seq, wrap(err, "append event")
		}
	}
}

func (h *History) message(e audit.Event) (*nats.Msg, error) {
	e.Seq, e.Time = 0, e.Time.UTC()
	body, err := policy.EncodeJSON(e)
	if err != nil {
		return nil, fmt.Errorf("append event: %w", err)
	}
	msg := nats.NewMsg(h.prefix + string(e.Type) + "." + node.Token(cmp.Or(string(e.App), string(e.Node), "_")))
	msg.Data = body
	if e.Process != "" {
		msg.Header.Set(jetstream.MsgIDHeader, e.ID())
	}
	return msg, nil
}

// AppendAll adds events in their order. It sends them all before it waits for an answer, unless one reports a death.
// After an error, some of them may be stored.
func (h *History) AppendAll(ctx context.Context, events ...audit.Event) error {
	if len(events) == 1 || slices.ContainsFunc(events, func(e audit.Event) bool { return e.ReportsDeath() }) {
		for _, e := range events {
			if _, err := h.Append(ctx, e); err != nil {
				return err
			}
		}
		return nil
	}
	var messages []*nats.Msg
	for _, e := range events {
		msg, err := h.message(e)
		if err != nil {
			return err
		}
		messages = append(messages, msg)
	}
	return wrap(h.publishAll(ctx, messages), "append events")
}

// findDeath returns the sequence of another report of the same death, or 0. A node's record shows only its
// latest death, so that is the last one on the subject. Readers drop the rare repeats that remain.
func (h *History) findDeath(ctx context.Context, subject string, e audit.Event) (uint64, error) {
	m, err := h.last(ctx, subject)
	if errors.Is(err, ErrNoBucket) {
		return 0, nil // the caller learns that from the write
	}
	if last, ok := (EventFilter{}).event(m); ok && last.Session == e.Session {
		return last.Seq, nil
	}
	return 0, err
}

// EventFilter selects events. A zero field selects all.
type EventFilter struct {
	Since time.Time // by the clock of the server that stored the event
	Until time.Time // the same; only for Newest
	App   policy.App
	Node  node.Name // the event's Node or From
	Types []audit.EventType

	// WithNodes adds events without an app. Read adds only those of the app's previous owner, after the app's events.
	WithNodes bool
	// WithoutApp makes Newest read only those events of Node that have no app. That is much quicker.
	WithoutApp bool
	LastMove   bool // Read may skip the events that are far from the last claim of App
}

// Match reports whether the filter selects the app, the node and the type of an event.
func (f EventFilter) Match(e audit.Event) bool {
	return (f.App == "" || e.App == f.App || f.WithNodes && e.App == "") && (f.Node == "" || e.Node == f.Node || e.From == f.Node) &&
		(len(f.Types) == 0 || slices.Contains(f.Types, e.Type))
}

// event decodes m. ok is false if m is not an event, or if the filter does not select it.
func (f EventFilter) event(m message) (e audit.Event, ok bool) {
	err := e.UnmarshalJSON(m.Data) // json.Unmarshal would read the text once more
	e.Seq = uint64(m.Seq)
	return e, err == nil && e.Schema >= 1 && e.Type != "" && f.Match(e)
}

// Read passes the selected events to a function, oldest first, until the function returns an error.
func (h *History) Read(ctx context.Context, f EventFilter, each func(audit.Event) error) error {
	if f.LastMove {
		m, err := h.last(ctx, h.prefix+string(audit.Claimed)+"."+node.Token(string(f.App)))
		if claim, ok := f.event(m); m.Seq == 0 {
			return wrap(err, "read events")
		} else if ok && (claim.From != claim.Node || claim.Detail == "") {
			return h.readNear(ctx, claim, m.Time, each)
		}
	}
	var previous node.Name
	err := h.readAfter(ctx, new(policy.Revision), string(f.App), f, func(e audit.Event) error {
		if e.Type == audit.Claimed && (e.From != e.Node || e.Detail == "") { // a claim that is only asserted again has a detail
			previous = e.From
		}
		return each(e)
	})
	if err == nil && f.WithNodes && previous != "" {
		err = h.readAfter(ctx, new(policy.Revision), string(previous), f, each)
	}
	return wrap(err, "read events")
}

// readNear reads the events of an app, and then those of its previous owner, shortly before and after a claim.
func (h *History) readNear(ctx context.Context, claim audit.Event, stored time.Time, each func(audit.Event) error) error {
	const near = 50
	since := slices.MinFunc([]time.Time{stored, claim.Time}, time.Time.Compare).Add(-10 * time.Minute) // a claim may be stored late
	for _, f := range []EventFilter{{App: claim.App, Since: since}, {Node: cmp.Or(claim.From, claim.Node), WithoutApp: true, Since: since}} {
		_, first, err := h.Newest(ctx, f, claim.Seq, near)
		if err != nil {
			return wrap(err, "read events")
		}
		last, read := policy.Revision(max(first, 1)-1), 0
		err = h.readAfter(ctx, &last, cmp.Or(string(f.App), string(f.Node)), f, func(e audit.Event) error {
			if read++; read > 2*near && e.Seq > claim.Seq {
				return errCrowded
			}
			return each(e)
		})
		if err != nil && !errors.Is(err, errCrowded) {
			return wrap(err, "read events")
		}
	}
	return nil
}

// readAfter reads the events after the sequence *last, and advances *last. about may name an app or a node.
func (h *History) readAfter(ctx context.Context, last *policy.Revision, about string, f EventFilter, each func(audit.Event) error) error {
	subject := h.prefix + ">"
	if about != "" {
		subject = h.prefix + "*." + node.Token(about)
	}
	r := &reading{stream: h.stream, subject: subject, filter: f, each: each, last: last}
	skims := h.skims && *last == 0 // later calls find few events
	if *last == 0 && (skims && about == "" || !f.Since.IsZero()) {
		query := object{"next_by_subj": subject, "seq": 1}
		if !f.Since.IsZero() {
			query = object{"next_by_subj": subject, "start_time": f.Since}
		}
		first, err := h.get(ctx, query)
		if first.Seq == 0 {
			return err
		}
		*last = first.Seq - 1
	}
	switch {
	case skims && about == "":
		return r.all(ctx)
	case skims && about == string(f.App) && !f.WithNodes: // the filter drops all that the subject leaves out
		return r.ofApp(ctx)
	}
	return r.rest(ctx)
}

// Follow is like Read, but then waits for new events. It continues through outages until the context ends
// or the callback fails, and returns the cause.
// It begins after the sequence *last, and advances *last, so that a later call can continue there.
func (h *History) Follow(ctx context.Context, last *policy.Revision, f EventFilter, each func(audit.Event) error) error {
	news := make(chan *nats.Msg, 1) // only the arrival matters, not the message
	sub, err := h.nc.ChanSubscribe(h.Subjects(), news)
	if err != nil {
		return fmt.Errorf("follow events: %w (%w)", ErrDisconnected, err)
	}
	defer func() { _ = sub.Unsubscribe() }()
	for ctx.Err() == nil {
		err := h.readAfter(ctx, last, string(f.App), f, each)
		if err != nil && ctx.Err() == nil && !isAny(err, ErrNoAnswer, ErrDisconnected, ErrNoQuorum) {
			return wrap(err, "follow events")
		}
		if async.ReceiveWithin(ctx, news, eventPoll) {
			async.Sleep(ctx, retryPause) // the message arrives before the stream has stored it
		}
	}
	return wrap(context.Cause(ctx), "follow events")
}
