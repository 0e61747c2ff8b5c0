package kv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/synadia-io/orbit.go/jetstreamext"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
)

// How do a thousand apps move at once? The first write goes out alone. The writes that come while it is under way
// go out together, as one atomic batch. JetStream checks the expected revision of each, and syncs its disk once.
//
// If JetStream refuses a batch, it has applied nothing, and each write continues alone.

const (
	batchMax      = 256
	batchBytesMax = 256 << 10 // a renewal waits for at most one batch of each node
	aloneMax      = 32        // how many writes of apps are under way at once without a batch
)

type batcher struct {
	mu      sync.Mutex
	waiting []*batched
	sending bool
	alone   chan struct{}
}

// batched is a write that waits for its batch.
type batched struct {
	ctx  context.Context
	msg  *nats.Msg
	done chan batchResult
}

// batchResult is empty if the write must continue alone.
type batchResult struct {
	rev policy.Revision // not 0: the write was applied
	err error           // not nil: the outcome is unknown
}

// writeBatched is like write, but may join the write with others.
func (s *Store) writeBatched(ctx context.Context, key string, value []byte, expect policy.Revision, id string) (policy.Revision, policy.Outcome, error) {
	b, w := &s.batcher, &batched{ctx, s.message(key, value, &expect, id), make(chan batchResult, 1)}
	b.mu.Lock()
	first := !b.sending
	if b.sending = true; !first {
		b.waiting = append(b.waiting, w)
	}
	b.mu.Unlock()
	if first {
		defer func() { go s.sendWaiting() }()
		return s.write(ctx, s.records, key, value, &expect, id)
	}
	var r batchResult
	select {
	case r = <-w.done:
	case <-ctx.Done():
		r.err = ErrNoAnswer
	}
	switch {
	case r.rev != 0:
		return r.rev, policy.OutcomeOK, nil
	case r.err != nil:
		return 0, policy.OutcomeUnknown, wrap(r.err, "write %s", key)
	}
	if !b.awaitTurn(ctx) {
		return 0, policy.OutcomeUnknown, wrap(ErrNoAnswer, "write %s", key)
	}
	defer b.endTurn()
	return s.write(ctx, s.records, key, value, &expect, id)
}

// awaitTurn waits until a write may go out without a batch. It returns false if ctx ends first.
func (b *batcher) awaitTurn(ctx context.Context) bool { return async.Send(ctx, b.alone, struct{}{}) }

func (b *batcher) endTurn() { <-b.alone }

// sendWaiting sends batches until no write waits.
func (s *Store) sendWaiting() {
	for writes := s.batcher.next(); len(writes) > 0; writes = s.batcher.next() {
		var last policy.Revision
		var err error
		if len(writes) > 1 {
			last, err = s.sendBatch(writes)
		}
		for i, w := range writes {
			if last == 0 {
				w.done <- batchResult{err: err}
			} else { // the revisions of a batch have no gaps
				w.done <- batchResult{rev: last - policy.Revision(len(writes)-1-i)}
			}
		}
	}
}

// next takes the writes of the next batch. It drops those whose caller has given up.
func (b *batcher) next() (writes []*batched) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, func(w *batched) bool { return w.ctx.Err() != nil })
	n, size := 0, 0
	for ; n < min(len(b.waiting), batchMax) && size < batchBytesMax; n++ {
		size += len(b.waiting[n].msg.Data)
	}
	writes, b.waiting, b.sending = b.waiting[:n:n], slices.Clone(b.waiting[n:]), n > 0
	return writes
}

// sendBatch returns the revision of the last write, or 0 if JetStream has refused the batch. After an error the
// outcome is unknown.
func (s *Store) sendBatch(writes []*batched) (policy.Revision, error) {
	js, err := jetstream.New(s.records.nc)
	if err != nil || !s.records.nc.IsConnected() {
		return 0, ErrDisconnected
	}
	messages := make([]*nats.Msg, len(writes))
	for i, w := range writes { // the library adds headers, and a write may have to continue alone
		messages[i] = &nats.Msg{Subject: w.msg.Subject, Data: w.msg.Data, Header: maps.Clone(w.msg.Header)}
	}
	ack, err := jetstreamext.PublishMsgBatch(writes[len(writes)-1].ctx, js, messages, jetstreamext.BatchFlowControl{AckFirst: false})
	refusal, refused := errors.AsType[*jetstream.APIError](err)
	switch {
	case refused && errors.Is(apiErrors[refusal.ErrorCode], errBusy): // alone, only the busy key has to wait
		return 0, nil
	case refused && !isAny(apiErrors[refusal.ErrorCode], ErrNoAnswer, ErrNoQuorum), errors.Is(err, nats.ErrMaxPayload):
		return 0, nil
	case err != nil:
		return 0, fmt.Errorf("%w (%w)", ErrNoAnswer, err)
	case ack.Stream != s.records.name || ack.Sequence < uint64(len(writes)):
		return 0, fmt.Errorf("%w: acknowledged by stream %q", errUnclear, ack.Stream)
	}
	return policy.Revision(ack.Sequence), nil
}
