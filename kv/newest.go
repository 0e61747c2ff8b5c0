package kv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// JetStream reads only forwards. To find the newest events, Newest reads one window of sequences after the other, each
// before the last.

const (
	windowFirst   = 128
	windowReaders = 16
	searchMax     = time.Second // after this time Newest begins no further window
)

// Newest returns the last events that the filter selects, oldest first: at most limit, and only those before the given sequence.
// The sequence 0 means the end. If older events may match too, pass the result older to the next call. Otherwise it is 0.
func (h *History) Newest(ctx context.Context, f EventFilter, before uint64, limit int) (events []audit.Event, older uint64, err error) {
	first, end, err := h.span(ctx, f)
	if end = min(end, cmp.Or(before, end)); err != nil {
		return nil, 0, wrap(err, "read events")
	}
	for began, size := time.Now(), uint64(windowFirst); end > first && len(events) < limit && time.Since(began) < searchMax; {
		from := end - min(size, end-first)
		found, read, err := h.readWindow(ctx, f, from, end, limit)
		switch {
		case errors.Is(err, errCrowded):
			size = max(size/16, windowFirst)
			continue
		case err != nil:
			return nil, 0, wrap(err, "read events")
		case read < limit:
			size *= 4
		}
		events, end = append(found, events...), from
	}
	if len(events) > limit {
		events = events[len(events)-limit:]
		end = events[0].Seq
	}
	if end > first {
		older = end
	}
	return events, older, nil
}

// span returns the first sequence within the filter's times, and the one after the last.
func (h *History) span(ctx context.Context, f EventFilter) (first, end uint64, _ error) {
	info, err := h.info(ctx, "")
	if err != nil {
		return 0, 0, err
	}
	first, end = max(info.State.FirstSeq, 1), info.State.LastSeq+1
	firstAt := func(t time.Time, otherwise uint64) uint64 {
		if t.IsZero() {
			return otherwise
		}
		m, failure := h.get(ctx, object{"next_by_subj": h.Subjects(), "start_time": t})
		err = cmp.Or(err, failure)
		return cmp.Or(uint64(m.Seq), info.State.LastSeq+1)
	}
	first, end = firstAt(f.Since, first), firstAt(f.Until, end)
	return first, end, err
}

// subject returns the end of a subject that matches all selected events, and as few others as possible.
func (f EventFilter) subject() string {
	kind, about := "*", "*"
	if len(f.Types) == 1 {
		kind = node.Token(string(f.Types[0]))
	}
	if f.App != "" {
		about = node.Token(string(f.App))
	} else if f.WithoutApp {
		about = node.Token(string(f.Node))
	}
	return kind + "." + about
}

// errCrowded means that a large window has far more events than the caller wants.
var errCrowded = errors.New("too many events")

// readWindow reads the sequences from the first up to, but not including, end. read also counts the events that the filter drops.
func (h *History) readWindow(ctx context.Context, f EventFilter, first, end uint64, limit int) (events []audit.Event, read int, _ error) {
	subject := h.prefix + f.subject()
	var skimmed []message
	for skims := h.skims && f.subject() == "*.*" && limit > windowFirst; skims && first < end; { // few events are not worth asking a replica, which may be silent
		found := h.skim(ctx, policy.Revision(first-1), int(min(end-first, eventReaders)))
		skimmed, first, skims = append(skimmed, found...), first+uint64(len(found)), len(found) > 0
	}
	var parts [windowReaders][]message
	readers, ctx := errgroup.WithContext(ctx)
	size := (end-first)/windowReaders + 1
	for i := range parts {
		from := first + uint64(i)*size
		readers.Go(func() error {
			for seq, stop := from, min(from+size, end); seq < stop; {
				m, err := h.after(ctx, subject, policy.Revision(seq-1))
				if m.Seq == 0 || uint64(m.Seq) >= stop {
					return err
				}
				if parts[i], seq = append(parts[i], m), uint64(m.Seq)+1; len(parts[i]) > max(limit, windowFirst) {
					return errCrowded
				}
			}
			return nil
		})
	}
	err := readers.Wait()
	messages := append(skimmed, slices.Concat(parts[:]...)...)
	for _, m := range messages {
		if e, ok := f.event(m); ok {
			events = append(events, e)
		}
	}
	return events, len(messages), err
}
