package agent

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The loop has not run since the jump, so the instance is still alive.
func TestAppIsInactiveAtItsDeadlineWithoutTheLoop(t *testing.T) {
	for name, jumping := range map[string]func(*clock) *atomic.Int64{
		"suspended host":         func(c *clock) *atomic.Int64 { return &c.boot },
		"paused virtual machine": func(c *clock) *atomic.Int64 { return &c.wall },
	} {
		inBubble(t, func(r *rig) {
			n := r.boot("n1@h")
			n.startApp(r.t)
			synctest.Wait()
			before := n.Active(myapp)
			jumping(r.clock).Add(int64(time.Minute))
			if after := n.Active(myapp); !before || after {
				r.t.Errorf("%s: active before: %v, afterwards: %v", name, before, after)
			}
		})
	}
}
