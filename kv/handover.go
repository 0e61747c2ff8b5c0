package kv

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// A handover may be large, so it differs from the other keys:
//   - Its value is one line with the epoch, and then the state as it is. JSON would add a third.
//   - The bucket keeps only its last revision.
//   - A snapshot does not read its value.
const (
	handoverPrefix = "handover."
	handoverLine   = "epoch %d\n" // not a header, because digests drop headers
)

func handoverKey(app policy.App) string { return handoverPrefix + node.Token(string(app)) }

func isHandover(key string) bool { return strings.HasPrefix(key, handoverPrefix) }

// WatchedHandover returns the handover of an app that Watch has seen last, and its revision. It sends no request.
// If unread is true, the key exists, but only ReadHandover can tell its value.
func (s *Store) WatchedHandover(app policy.App) (_ policy.Handover, _ policy.Revision, unread bool) {
	m := s.handovers.lastSeen(app)
	return decodeHandover(app, m.value()), m.Seq, m.unread
}

// ReadHandover asks the leader for the handover of an app, and its revision. The errors are those of Read.
func (s *Store) ReadHandover(ctx context.Context, app policy.App) (policy.Handover, policy.Revision, error) {
	patient := s.records
	patient.attempt = writeMax // nobody repeats this request, so it may use all the time of ctx
	m, err := patient.last(ctx, s.prefix+handoverKey(app))
	return decodeHandover(app, m.value()), m.Seq, wrap(err, "read %s", handoverKey(app))
}

// decodeHandover returns no state for a value that is absent, damaged, or written by a newer version.
func decodeHandover(app policy.App, value []byte) policy.Handover {
	h := policy.Handover{App: app}
	line, state, _ := bytes.Cut(value, []byte("\n"))
	if _, err := fmt.Sscanf(string(line), handoverLine, &h.Epoch); err == nil {
		h.State = state
	}
	return h
}

func (s *Store) writeHandover(ctx context.Context, h policy.Handover, expect *policy.Revision) error {
	_, _, err := s.write(ctx, s.records, handoverKey(h.App), append(fmt.Appendf(nil, handoverLine, h.Epoch), h.State...), expect, "")
	return err
}

// WriteHandover replaces the handover of an app, whatever the key has.
func (s *Store) WriteHandover(ctx context.Context, h policy.Handover) error {
	return s.writeHandover(ctx, h, nil)
}

// ClearHandover removes the state from a handover that still has the expected revision.
func (s *Store) ClearHandover(ctx context.Context, h policy.Handover, expect policy.Revision) error {
	h.State = nil
	return s.writeHandover(ctx, h, &expect)
}
