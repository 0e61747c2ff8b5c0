package notify

import (
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
)

// losses writes the event singleton_lost. A last candidate can't report its own death, and there may be no node.
// The history keeps one event for each loss, however many processes write it.
type losses struct {
	lookAt  time.Time
	written audit.Seen
}

// report only logs an error, which must not hold up the messages.
func (l *losses) report(ctx context.Context, c remote.Client, read notice.Position, log *slog.Logger) {
	if err := l.write(ctx, c, read); err != nil && ctx.Err() == nil {
		log.Warn("could not check the singletons", "err", err)
	}
}

func (l *losses) write(ctx context.Context, c remote.Client, read notice.Position) error {
	began := time.Now()
	if began.Before(l.lookAt) {
		return nil
	}
	all, err := c.Store().ReadSingletons(ctx)
	l.lookAt = began.Add(2*pollEvery + time.Duration(len(all))*readPause)
	if err != nil {
		return err
	}
	written := audit.Seen{}
	for _, s := range all {
		e, wait, lost := s.Loss()
		if !lost || wait > 0 || !notice.IsNews(e, s.Age, read) {
			continue
		}
		if written[e.ID()] = true; !l.written[e.ID()] {
			if _, err := c.History().Append(ctx, e); err != nil {
				return err
			}
		}
	}
	l.written = written
	return nil
}

// readPause limits the load on a store with many singletons: each one costs a read.
const readPause = 20 * time.Millisecond
