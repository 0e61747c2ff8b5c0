package kv

import (
	"context"
	"errors"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/incident"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/node"
)

// "regent notify" remembers in the bucket what it has sent.

const (
	cursorPrefix = "notify."
	bookSuffix   = ".incidents"
)

// ReadCursor returns the cursor of a receiver of single events, or nil if there is none that can be read.
func (s *Store) ReadCursor(ctx context.Context, name string) (*notice.Cursor, policy.Revision, error) {
	return readOfReceiver[notice.Cursor](ctx, s, cursorPrefix+node.Token(name))
}

// WriteCursor replaces a cursor if it has the expected revision. It returns the new revision, or 0 if another process was first.
func (s *Store) WriteCursor(ctx context.Context, name string, c notice.Cursor, expect policy.Revision) (policy.Revision, error) {
	return s.writeOfReceiver(ctx, cursorPrefix+node.Token(name), c, expect)
}

// ReadBook is ReadCursor for a receiver of incidents.
func (s *Store) ReadBook(ctx context.Context, name string) (*incident.Book, policy.Revision, error) {
	return readOfReceiver[incident.Book](ctx, s, cursorPrefix+node.Token(name)+bookSuffix)
}

// WriteBook is WriteCursor for a receiver of incidents.
func (s *Store) WriteBook(ctx context.Context, name string, b incident.Book, expect policy.Revision) (policy.Revision, error) {
	return s.writeOfReceiver(ctx, cursorPrefix+node.Token(name)+bookSuffix, b, expect)
}

func readOfReceiver[R any](ctx context.Context, s *Store, key string) (*R, policy.Revision, error) {
	value, rev, err := s.ReadKey(ctx, key)
	if err != nil || value == nil {
		return nil, rev, err
	}
	var record R
	switch err := decodeKnown(value, &record); {
	case errors.Is(err, ErrNewer):
		return nil, rev, wrap(err, "read %s", key)
	case err != nil:
		return nil, rev, nil
	}
	return &record, rev, nil
}

func (s *Store) writeOfReceiver(ctx context.Context, key string, record any, expect policy.Revision) (policy.Revision, error) {
	value, err := policy.EncodeJSON(record)
	if err != nil {
		return 0, err
	}
	rev, _, err := s.CASKey(ctx, key, value, expect, "") // a refused write has no revision
	return rev, err
}

func (m message) position() notice.Position { return notice.Position{Seq: uint64(m.Seq), Time: m.Time} }

// End returns the position of the last event.
func (h *History) End(ctx context.Context) (notice.Position, error) {
	m, err := h.last(ctx, h.Subjects())
	return m.position(), wrap(err, "read events")
}

// Stretch is a part of the history.
type Stretch struct {
	Events    []audit.Event
	Positions []notice.Position // one for each event
	End       notice.Position   // the last event that was read, even if the filter has dropped it

	// If the history has dropped events, Lost counts them, and Start is a position from which none are missing.
	Lost  uint64
	Start notice.Position
}

// After reads a part of the history after a position. If the history was replaced, it continues at the position's time.
func (h *History) After(ctx context.Context, p notice.Position, f EventFilter) (s Stretch, _ error) {
	const readMax = 500
	s.End = p
	if p.Seq > 0 {
		m, err := h.after(ctx, h.Subjects(), policy.Revision(p.Seq-1))
		if err == nil && (uint64(m.Seq) != p.Seq || !m.Time.Equal(p.Time)) {
			m, err = h.get(ctx, object{"next_by_subj": h.Subjects(), "start_time": p.Time.Add(time.Nanosecond)})
			if m.Seq == 0 {
				return s, wrap(err, "read events")
			}
			s.Lost, p.Seq = max(uint64(m.Seq)-1, p.Seq)-p.Seq, uint64(m.Seq)-1
			s.Start = notice.Position{Seq: p.Seq, Time: m.Time.Add(-time.Nanosecond)}
		}
		if err != nil {
			return s, wrap(err, "read events")
		}
	}
	err := h.scan(ctx, h.Subjects(), policy.Revision(p.Seq), eventReaders, func(m message) error {
		if e, ok := f.event(m); ok {
			s.Events, s.Positions = append(s.Events, e), append(s.Positions, m.position())
		}
		if s.End = m.position(); s.End.Seq >= p.Seq+readMax {
			return errCrowded
		}
		return nil
	})
	if errors.Is(err, errCrowded) {
		return s, nil
	}
	return s, wrap(err, "read events")
}
