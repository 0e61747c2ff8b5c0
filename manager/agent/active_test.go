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
			if why := n.Inactive(myapp); why != "" {
				r.t.Errorf("%s: before: %s", name, why)
			}
			jumping(r.clock).Add(int64(time.Minute))
			if why := n.Inactive(myapp); why != "this node has no lease" {
				r.t.Errorf("%s: afterwards: %q", name, why)
			}
		})
	}
}
