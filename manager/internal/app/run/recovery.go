package run

// A database gets all the time that its recovery takes. Package trap says what a recovery looks like.

import (
	"fmt"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata/trap"
)

const (
	recoveryLookEvery = 5 * time.Second
	recoveryLead      = 6 * recoveryLookEvery // outlasts a look that comes late on a busy machine
)

// recoveryWatch looks at the processes of an instance.
type recoveryWatch struct {
	look  func() trap.Recovery
	limit time.Duration // the app's start_timeout, which holds for a recovery at the start too; 0: none
}

// AllowRecovery prolongs the start while look() finds a database, unless the app has a limit of its own.
// Failed health checks don't count during a recovery. look() may block.
func (i *Instance) AllowRecovery(c policy.Checks, look func() trap.Recovery) {
	w := &recoveryWatch{look: look, limit: c.StartTimeout}
	i.recovery.Store(w)
	go func() {
		for !async.ReceiveWithin(i.ending, i.started, recoveryLookEvery) && i.ending.Err() == nil && !async.Closed(i.gone) {
			if i.mayStillLoad() {
				i.prolong(&i.startUntil, recoveryLead)
			}
		}
	}()
}

// mayStillLoad reports whether a start that is not complete must go on.
func (i *Instance) mayStillLoad() bool {
	w := i.recovery.Load()
	return w != nil && w.limit == 0 && w.look() >= trap.MayRecover
}

// excuse marks a failed health check that a recovery explains. Without a ready check, only a health check that passes ends the start.
func (i *Instance) excuse(failure error, c policy.Checks, h policy.Health) error {
	w := i.recovery.Load()
	if failure == nil || w == nil || w.limit > 0 && !h.Passed && time.Since(i.launched) > w.limit {
		return failure
	}
	needed := trap.Recovers
	if !h.Passed && !c.Ready.IsSet() && w.limit == 0 {
		needed = trap.MayRecover
	}
	if w.look() >= needed {
		return fmt.Errorf("%w: %w", policy.ErrRecovering, failure)
	}
	return failure
}
