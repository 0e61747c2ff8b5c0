package kv

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// busyPause is the wait before a write is sent again that was refused because another write of the
// same key was not finished. The server finishes the other write within a few milliseconds.
const busyPause = 5 * time.Millisecond

// stalePause is the wait before a write is sent again that was refused by a leader with an old
// state.
const stalePause = 20 * time.Millisecond

// requestMax limits a request if its context has no earlier deadline.
const requestMax = 5 * time.Second

// CAS makes w.Cell the value of its key if the key's last revision is exactly w.Expect.
//
// OutcomeOK comes with the revision of the write, also if an identical request was applied before.
// OutcomeUnknown comes with an error: ErrNoAnswer, ErrDisconnected, ErrNoQuorum (no server
// listened), ErrNoSpace, ErrTooLarge, ErrNoRecord and so on. Only ErrTooLarge and ErrNoRecord
// guarantee that nothing was sent. The other outcomes have no error.
func (s *Store) CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error) {
	value, err := encode(w.Cell)
	if err != nil {
		return 0, policy.OutcomeUnknown, err
	}
	return s.write(ctx, s.through(w.Alt), w.Cell.Key.String(), value, &w.Expect, w.ID)
}

// CASKey is like CAS, for a key that is not a cell, with any value.
func (s *Store) CASKey(ctx context.Context, key string, value []byte, expect policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	return s.write(ctx, s.api.nc, key, value, &expect, id)
}

// Probe writes to the key probe. Only the acknowledgement of a write proves that the store works: a
// stuck stream can look healthy, and a leader that was cut off still answers reads. The returned
// revision is later than every write that was acknowledged before the call.
func (s *Store) Probe(ctx context.Context) (policy.Revision, error) {
	value, err := policy.EncodeJSON(struct {
		By string `json:"by"`
		V  int    `json:"v"`
	}{s.opts.Node, policy.RecordVersion})
	if err != nil {
		return 0, err
	}
	rev, _, err := s.write(ctx, s.api.nc, probeKey, value, nil, uuid.NewString())
	return rev, err
}

// through returns the usual connection. With alt it returns one to another server, if there is one.
func (s *Store) through(alt bool) *nats.Conn {
	if alt && s.opts.Alternate != nil {
		if nc := s.opts.Alternate(); nc != nil {
			return nc
		}
	}
	return s.api.nc
}

// write publishes value to key. expect is the required last revision; nil accepts any.
func (s *Store) write(ctx context.Context, nc *nats.Conn, key string, value []byte, expect *policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	if len(value) > MaxValue {
		return 0, policy.OutcomeUnknown, fmt.Errorf("write %s: %w: %d bytes, at most %d", key, ErrTooLarge, len(value), MaxValue)
	}
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	msg := nats.NewMsg(s.put + key)
	msg.Data = value
	if expect != nil {
		msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(uint64(*expect), 10))
	}
	if id == "" {
		id = uuid.NewString()
	}
	msg.Header.Set(jetstream.MsgIDHeader, id)
	for {
		seq, err := publish(ctx, nc, s.stream, msg)
		if err == nil {
			return policy.Revision(seq), policy.OutcomeOK, nil
		}
		if errors.Is(err, errConflict) {
			var rev policy.Revision
			var outcome policy.Outcome
			if rev, outcome, err = s.superseded(ctx, nc, key, *expect, id); !errors.Is(err, errStale) {
				return rev, outcome, err
			}
		}
		if wait, again := sentAgain(err); !again || pause(ctx, wait) != nil {
			return 0, policy.OutcomeUnknown, fmt.Errorf("write %s: %w", key, err)
		}
	}
}

// sentAgain reports whether to send the same message again after err, and after what wait. It does
// so for refusals that do not decide the write.
func sentAgain(err error) (wait time.Duration, again bool) {
	switch {
	case errors.Is(err, errBusy):
		return busyPause, true
	case errors.Is(err, errStale):
		return stalePause, true
	}
	return 0, false
}

// superseded finds out whether a refused write was applied. It reads the first revision of the key
// after the expected one. If this revision has the write's id, the write was applied: a stream with
// one replica refuses a repetition. If another write made this revision, ours will never be
// applied. If there is no such revision, the refusal decides nothing: see the package comment.
func (s *Store) superseded(ctx context.Context, nc *nats.Conn, key string, expect policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	a := s.api
	a.nc = nc
	next, err := a.get(ctx, s.stream, getRequest{Next: s.prefix + key, Seq: expect + 1})
	switch {
	case err == nil && header(next.Header).Get(jetstream.MsgIDHeader) == id:
		return next.Seq, policy.OutcomeOK, nil
	case err == nil:
		return 0, policy.OutcomeRefused, nil
	case errors.Is(err, errNoMessage):
		return 0, policy.OutcomeUnknown, errStale
	}
	return 0, policy.OutcomeUnknown, fmt.Errorf("write %s: refused, perhaps as a repetition: %w", key, err)
}

// publish sends msg once and returns its sequence in stream.
func publish(ctx context.Context, nc *nats.Conn, stream string, msg *nats.Msg) (uint64, error) {
	reply, err := request(ctx, nc, msg, ErrNoQuorum)
	if err != nil {
		return 0, err
	}
	var ack jetstream.PubAck
	if err := decodeReply(reply.Data, &ack); err != nil {
		return 0, err
	}
	if ack.Stream != stream || ack.Sequence == 0 {
		return 0, fmt.Errorf("%w: acknowledged by stream %q", errUnclear, ack.Stream)
	}
	return ack.Sequence, nil
}

// Read returns the cell of key from the stream's leader. A cell that does not exist has revision 0.
// After an error (ErrNoAnswer, ErrNoQuorum, ErrDisconnected, ErrNoBucket and so on) the state of
// the cell is unknown.
func (s *Store) Read(ctx context.Context, key policy.Key) (policy.Cell, error) {
	return s.ReadThrough(ctx, key, false)
}

// ReadThrough is like Read. With alt it asks through another server than usual.
func (s *Store) ReadThrough(ctx context.Context, key policy.Key, alt bool) (policy.Cell, error) {
	msg, err := s.last(ctx, s.through(alt), key.String())
	switch {
	case errors.Is(err, errNoMessage):
		return policy.Cell{Key: key}, nil
	case err != nil:
		return policy.Cell{}, err
	}
	return cellOf(key, msg), nil
}

// ReadKey is like Read, for a key that is not a cell. An absent key has revision 0. A deleted key
// has a revision and no value.
func (s *Store) ReadKey(ctx context.Context, key string) ([]byte, policy.Revision, error) {
	msg, err := s.last(ctx, s.api.nc, key)
	switch {
	case errors.Is(err, errNoMessage):
		return nil, 0, nil
	case err != nil:
		return nil, 0, err
	case removed(header(msg.Header)) != "":
		return nil, msg.Seq, nil
	}
	return msg.Data, msg.Seq, nil
}

func (s *Store) last(ctx context.Context, nc *nats.Conn, key string) (stored, error) {
	a := s.api
	a.nc = nc
	msg, err := a.get(ctx, s.stream, getRequest{Last: s.prefix + key})
	if err != nil {
		return stored{}, fmt.Errorf("read %s: %w", key, err)
	}
	return msg, nil
}

func cellOf(key policy.Key, msg stored) policy.Cell {
	if why := removed(header(msg.Header)); why != "" {
		return policy.Cell{Key: key, Rev: msg.Seq, Damaged: why}
	}
	return decode(key, msg.Seq, msg.Data)
}

// header reads stored headers. Unreadable headers give nil.
func header(raw []byte) nats.Header {
	h, err := nats.DecodeHeadersMsg(raw)
	if err != nil {
		return nil
	}
	return h
}

// removed returns why the value was deleted, or "". KV clients and servers leave a marker in place
// of a deleted value.
func removed(h nats.Header) (why string) {
	switch {
	case h.Get("KV-Operation") == "DEL":
		return "deleted"
	case h.Get("KV-Operation") == "PURGE":
		return "deleted (purged)"
	case h.Get(jetstream.MarkerReasonHeader) != "":
		return "deleted (" + h.Get(jetstream.MarkerReasonHeader) + ")"
	}
	return ""
}
