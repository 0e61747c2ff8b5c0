package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
)

const (
	writeMax   = 5 * time.Second       // limits a write if its context has no earlier deadline
	busyPause  = 5 * time.Millisecond  // first pause while another write of the key is in progress; it doubles
	stalePause = 20 * time.Millisecond // pause after an out-of-date leader has refused a write
)

// CAS writes a record if its key's last revision is exactly w.Expect. The outcome is
//   - OK, with the revision of the write;
//   - Refused: the write was not applied and never will be; or
//   - Unknown, with an error: the write may have been applied, or may be applied seconds later.
//
// After Unknown the caller may repeat the identical write within two minutes. If the first write
// was applied, the caller gets its revision. Never use one ID for two different writes.
//
// The bucket keeps ten revisions of a key. If ten later writes pass before the outcome is known,
// an applied write can count as Refused.
func (s *Store) CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error) {
	value, err := encode(w.Record)
	if err != nil {
		return 0, policy.OutcomeUnknown, err
	}
	switch key, other := w.Record.Key.String(), s.through(w.Alt); {
	case other.alternate:
		if w.Record.App != nil { // hundreds of single claims would delay the renewals of all nodes
			if !s.batcher.awaitTurn(ctx) {
				return 0, policy.OutcomeUnknown, wrap(ErrNoAnswer, "write %s", key)
			}
			defer s.batcher.endTurn()
		}
		return s.writeBothWays(ctx, other, key, value, w.Expect, cmp.Or(w.ID, uuid.NewString()))
	case w.Record.App != nil && w.ID != "":
		return s.writeBatched(ctx, key, value, w.Expect, w.ID)
	case w.Record.Node != nil && w.Record.Node.State == policy.SessionExpired && w.ID != "":
		return s.writeUrgently(ctx, key, value, w.Expect, w.ID)
	default:
		return s.write(ctx, s.records, key, value, &w.Expect, w.ID)
	}
}

// result is what write returns.
type result struct {
	rev     policy.Revision
	outcome policy.Outcome
	err     error
}

// writeUrgently is for the write that a failover waits for. The lost machine may have led the store, and nobody answers a write
// that went there. So it repeats the write until an answer comes. The earlier attempts go on, because the leader may only be slow.
func (s *Store) writeUrgently(ctx context.Context, key string, value []byte, expect policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	const repeatEvery = 250 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, writeMax)
	defer cancel()
	first := make(chan result, 1)
	for {
		go func() {
			rev, outcome, err := s.write(ctx, s.records, key, value, &expect, id)
			async.Offer(first, result{rev, outcome, err})
		}()
		select {
		case r := <-first:
			return r.rev, r.outcome, r.err
		case <-time.After(repeatEvery):
		}
	}
}

// writeBothWays sends a write through the usual server and through another one, because either may be the server that
// hangs. It repeats the write on each way until one of them shows the outcome. The store applies it at most once.
func (s *Store) writeBothWays(ctx context.Context, other stream, key string, value []byte, expect policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, writeMax)
	defer cancel()
	results := make(chan result, 2)
	for _, via := range []stream{other, s.records} {
		go func() {
			for {
				rev, outcome, err := s.write(ctx, via, key, value, &expect, id)
				if outcome != policy.OutcomeUnknown || isAny(err, ErrNoSpace, ErrTooLarge, ErrRejected) || !async.Sleep(ctx, retryPause) {
					results <- result{rev, outcome, err}
					return
				}
			}
		}()
	}
	r := <-results
	s.noteFailure(other, r.err)
	return r.rev, r.outcome, r.err
}

// CASKey is like CAS, for any key and any value.
func (s *Store) CASKey(ctx context.Context, key string, value []byte, expect policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	return s.write(ctx, s.records, key, value, &expect, id)
}

func (s *Store) writeJSON(ctx context.Context, key string, record any, extra policy.Extra, expect policy.Revision) (policy.Outcome, error) {
	value, err := policy.EncodeObject(record, extra)
	if err != nil {
		return policy.OutcomeUnknown, err
	}
	_, outcome, err := s.CASKey(ctx, key, value, expect, "")
	return outcome, err
}

// through returns the client for the bucket's stream. If alt is true, the client uses the connection to
// another server (Options.Alternate), if there is one.
func (s *Store) through(alt bool) stream {
	via := s.records
	if alt && s.opts.Alternate != nil {
		via.nc = cmp.Or(s.opts.Alternate(), via.nc)
		via.alternate = via.nc != s.records.nc
	}
	return via
}

// noteFailure lets the next request try a third server. The other server may have the same fault as the usual one.
func (s *Store) noteFailure(via stream, err error) {
	if err != nil && via.alternate && s.opts.AlternateFailed != nil {
		s.opts.AlternateFailed(via.nc)
	}
}

// write publishes value to key. The key's last revision must be *expect, unless that pointer is nil.
func (s *Store) write(ctx context.Context, via stream, key string, value []byte, expect *policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	if len(value) > MaxValue && !isHandover(key) { // the first line of a handover fits into headerRoom
		return 0, policy.OutcomeUnknown, fmt.Errorf("write %s: %w: %d bytes, at most %d", key, ErrTooLarge, len(value), MaxValue)
	}
	ctx, cancel := context.WithTimeout(ctx, writeMax)
	defer cancel()
	id = cmp.Or(id, uuid.NewString())
	msg := s.message(key, value, expect, id)
	for busy := busyPause; ; busy = min(2*busy, retryPause) {
		seq, err := via.publish(ctx, msg)
		if err == nil {
			return policy.Revision(seq), policy.OutcomeOK, nil
		}
		wait := busy
		if errors.Is(err, errConflict) && expect != nil {
			// A refusal alone proves nothing. A stream with one replica refuses the retry of a write that
			// succeeded. A leader that was cut off may refuse a write that the new leader applies.
			// Only the next revision of the key shows which write has won.
			switch next, readErr := via.after(ctx, s.prefix+key, *expect); {
			case readErr != nil:
				err = wrap(readErr, "the write was refused, perhaps because an earlier attempt succeeded")
			case next.Seq == 0:
				err, wait = errStale, stalePause
			case next.header.Get(jetstream.MsgIDHeader) == id:
				return next.Seq, policy.OutcomeOK, nil
			default:
				return 0, policy.OutcomeRefused, nil
			}
		}
		if !isAny(err, errBusy, errStale) || !async.Sleep(ctx, wait) {
			return 0, policy.OutcomeUnknown, wrap(err, "write %s", key)
		}
	}
}

func (s *Store) message(key string, value []byte, expect *policy.Revision, id string) *nats.Msg {
	msg := &nats.Msg{Subject: s.prefix + key, Data: value, Header: nats.Header{jetstream.MsgIDHeader: {id}}}
	if s.opts.APIPrefix != "" {
		msg.Subject = s.opts.APIPrefix + "." + msg.Subject
	}
	if isHandover(key) {
		msg.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	}
	if expect != nil {
		msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(uint64(*expect), 10))
	}
	return msg
}

// Read asks the leader for a record. An absent record has revision 0. The answer may be old: a leader that
// was cut off needs up to 10 s to notice. Only a successful CAS proves that a record was current.
func (s *Store) Read(ctx context.Context, key policy.Key) (policy.Record, error) {
	return s.ReadVia(ctx, key, false)
}

// ReadVia is like Read. If alt is true, it asks through another server than usual.
func (s *Store) ReadVia(ctx context.Context, key policy.Key, alt bool) (policy.Record, error) {
	via := s.through(alt)
	m, err := via.last(ctx, s.prefix+key.String())
	if s.noteFailure(via, err); err != nil {
		return policy.Record{}, wrap(err, "read %s", key)
	}
	return m.record(key), nil
}

// ReadKey is like Read, for any key. A deleted key has a revision and no value.
func (s *Store) ReadKey(ctx context.Context, key string) ([]byte, policy.Revision, error) {
	m, err := s.records.last(ctx, s.prefix+key)
	return m.value(), m.Seq, wrap(err, "read %s", key)
}

// Past calls a function for every stored revision of the app records, oldest first.
func (s *Store) Past(ctx context.Context, each func(policy.Record) error) error {
	err := s.records.scan(ctx, s.prefix+string(policy.KeyApp)+".>", 0, snapshotReaders, func(m message) error {
		if key, ok := keyOf(s.Key(m.Subject)); ok {
			return each(m.record(key))
		}
		return nil
	})
	return wrap(err, "read past records")
}

func (m message) record(key policy.Key) policy.Record {
	if why := m.howDeleted(); why != "" || m.Seq == 0 {
		return policy.Record{Key: key, Rev: m.Seq, Damaged: why, Deleted: why != ""}
	}
	return decode(key, m.Seq, m.Data)
}

func (m message) value() []byte {
	if m.howDeleted() != "" {
		return nil
	}
	return m.Data
}

// howDeleted says how a key was deleted, or returns "" if the message is not a delete marker.
func (m message) howDeleted() string {
	switch h := m.header; {
	case h.Get("KV-Operation") == "DEL":
		return "deleted"
	case h.Get("KV-Operation") == "PURGE":
		return "deleted (purged)"
	case h.Get(jetstream.MarkerReasonHeader) != "":
		return "deleted (" + h.Get(jetstream.MarkerReasonHeader) + ")"
	}
	return ""
}
