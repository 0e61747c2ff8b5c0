package run

import (
	"context"
	"time"

	"github.com/regent/regent/internal/async"
)

// interruption tells when somebody else has stopped an app on purpose, and will start it again.
type interruption struct {
	cause func() string
	limit time.Duration
	minor func() bool // may be nil
}

// AllowInterruptions is for an app that others may stop and start. While cause() returns a text, the instance shows that
// text and is not ready. Its health checks don't count meanwhile, up to the limit. cause() must not block.
func (i *Instance) AllowInterruptions(cause func() string, limit time.Duration) {
	i.interruption.Store(&interruption{cause: cause, limit: limit})
	go func() {
		for shown, paused := "", false; async.Sleep(i.ending, async.UntilBeat(200*time.Millisecond)) && !async.Closed(i.gone); {
			if text := cause(); text != shown {
				wasPaused := paused
				if shown, paused = text, i.pausesChecks(); paused || wasPaused {
					i.wasInterrupted.Store(true)
				}
				i.showCheck("")
			}
		}
	}()
}

func (i *Instance) interrupted() string {
	if in := i.interruption.Load(); in != nil {
		return in.cause()
	}
	return ""
}

// KeepCheckingIf lets the health checks count during an interruption while minor() is true. Call it after AllowInterruptions.
func (i *Instance) KeepCheckingIf(minor func() bool) {
	if in := i.interruption.Load(); in != nil {
		i.interruption.Store(&interruption{in.cause, in.limit, minor})
	}
}

func (i *Instance) pausesChecks() bool {
	in := i.interruption.Load()
	return in != nil && in.cause() != "" && (in.minor == nil || !in.minor())
}

// sitOut waits for the end of an interruption, and reports whether there was one since the last call.
func (i *Instance) sitOut(ctx context.Context) bool {
	var loadedAt time.Time // a database that recovers is not busy at each look
	for begin := time.Now(); i.pausesChecks() && async.Sleep(ctx, 100*time.Millisecond); {
		i.wasInterrupted.Store(true)
		switch limit := i.interruption.Load().limit; {
		case time.Since(begin) <= limit:
		case i.mayStillLoad():
			loadedAt = time.Now()
		case time.Since(loadedAt) > recoveryLead:
			i.MarkUnhealthy("it was interrupted, and has not come back within " + limit.String())
		}
	}
	return i.wasInterrupted.Swap(false)
}
