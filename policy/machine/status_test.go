package machine

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/scope"
)

// The function that StatusFunc returns must give the same status even after the state machine has
// moved on. With the race detector, the test also fails if that function shares memory with the
// machine.
func TestStatusFuncIgnoresLaterChanges(t *testing.T) {
	scope.Slow(t)
	for seed := range uint64(25) {
		w := newWorld(t, rand.New(rand.NewPCG(seed, 0)).IntN)
		for range turnsMax {
			if w.exit {
				break
			}
			p := w.m.StatusFunc()
			status := func() string {
				text, err := json.Marshal(p())
				return fmt.Sprint(string(text), err)
			}
			want, meanwhile := status(), make(chan string)
			go func() { meanwhile <- status() }()
			w.turn()
			for _, got := range []string{<-meanwhile, status()} {
				if got != want {
					t.Fatalf("seed %d: the status was\n%s\nand is now\n%s", seed, want, got)
				}
			}
		}
	}
}

// Pulses keep a closing node's lease only while an app runs. So the time left in a stall depends on the runs.
func TestStatusFuncIgnoresALaterExitDuringAStall(t *testing.T) {
	r := newRig(t, config(func(c *Config) {
		c.Lease, c.Disk, c.Voters = policy.NewLease(3*time.Second, time.Second), "disk", []node.Name{n2}
	}))
	run, _ := r.owns()
	r.ownRenew = true
	r.pass(10*time.Second + r.lease().TTL) // the node rests first
	r.call(VerbShutdown)
	want, later := r.m.Status().Stall, r.m.StatusFunc()
	r.step(Exited{Run: run})
	if now := r.m.Status().Stall; want == nil || now != nil && *now == *want {
		t.Fatalf("the exit must change the stall: it was %+v, and is %+v", want, now)
	}
	if got := later().Stall; *got != *want {
		t.Errorf("the stall was %+v, and is now %+v", want, got)
	}
}
