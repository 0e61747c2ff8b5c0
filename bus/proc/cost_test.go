//go:build !race

package proc

import (
	"testing"
	"testing/synctest"

	"github.com/regent/regent/tests/kit/bubble"
)

// This test guards the figures about messages in tests/bench/results.md by counts that are the same on every machine.
// The counts include both nodes, and one allocation of the transport for each frame.
func TestCostOfAMessage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		from, pid, frames := piped(t, defaultPace)
		ctx := t.Context()
		var dest Dest = pid
		var message any = Raw(make([]byte, 100))
		call := func() error { _, err := Call[Payload](ctx, from, dest, message); return err }
		for _, c := range []struct {
			what           string
			do             func() error
			allocs, frames float64 // the limits for one message
		}{
			{"call", call, 6.5, 2.1},
			{"apply", func() error { _, err := Apply[Payload](ctx, from, n2, FunctionEcho, message); return err }, 19.5, 2.1},
			{"spawn", func() error { _, err := from.Spawn(ctx, n2, FunctionEcho, message); return err }, 18.5, 2.1},
			{"send", func() error { return from.Send(ctx, dest, message) }, 2.5, 0.1},
		} {
			const count = 2000
			var sent float64
			allocs := testing.AllocsPerRun(1, func() {
				before := frames()
				for range count {
					if err := c.do(); err != nil {
						t.Fatal(err)
					}
					if c.what == "spawn" { // the new process runs now, and not in the middle of a later count
						synctest.Wait()
					}
				}
				if err := call(); err != nil { // the reply shows that all earlier messages have arrived
					t.Fatal(err)
				}
				sent = float64(frames()-before) / count
			}) / count
			if t.Logf("%s: %.2f allocations, %.2f frames", c.what, allocs, sent); allocs > c.allocs || sent > c.frames {
				t.Errorf("%s may need %v allocations and %v frames", c.what, c.allocs, c.frames)
			}
		}
	})
}
