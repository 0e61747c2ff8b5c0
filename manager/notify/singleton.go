package notify

import (
	"context"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/candidate"
)

// losses writes the event singleton_lost. A last candidate can't report its own death, and there may be no node.
// The history keeps one event for each loss, however many processes write it.
type losses struct {
	lookAt  time.Time
	written audit.Seen
}

func (l *losses) report(ctx context.Context, c remote.Client, read notice.Position) error {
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

// isNeedless applies notice.IsNeedless. It waits once, for a standby that may take over.
func (s *sender) isNeedless(ctx context.Context, e audit.Event) (_ bool, err error) {
	for waited := false; s.OnlyTrouble; waited = true {
		var all []candidate.Stored
		if notice.NeedsRecords(e) {
			if all, err = s.client.Store().ReadSingletons(ctx); err != nil {
				return false, err
			}
		}
		needless, wait := notice.IsNeedless(e, all)
		if needless && e.Type == audit.NodeDown { // the death is sent, unless its replacement is safe in the history
			loss, _, _ := notice.RecordOf(e, all).Loss()
			_, err := s.client.History().Append(ctx, loss)
			return err == nil, nil
		}
		if wait == 0 || waited || !bus.Sleep(ctx, wait+pollEvery/10) {
			return needless, ctx.Err()
		}
	}
	return false, nil
}

// skip reports whether the next event may follow. The records change, so another process could judge e otherwise later.
// The cursor therefore moves past an event that was judged by them.
func (s *sender) skip(ctx context.Context, e audit.Event, stored notice.Position) (bool, error) {
	if !notice.NeedsRecords(e) {
		return true, nil
	}
	return s.write(ctx, notice.Cursor{Done: stored})
}
