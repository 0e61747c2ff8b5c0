package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/policy"
)

// carried is a Handovers that records its calls.
type carried struct {
	calls   []string
	inherit func() // may be nil
}

func (c *carried) Inherit(_ context.Context, _ policy.App, e policy.Epoch, expected bool) []byte {
	c.calls = append(c.calls, fmt.Sprint("inherit ", e, expected))
	if c.inherit != nil {
		c.inherit()
	}
	return []byte("inherited")
}

func (c *carried) Leave(_ policy.App, e policy.Epoch, state []byte) {
	c.calls = append(c.calls, fmt.Sprintf("leave %d %q", e, state))
}

type predecessor struct {
	*script
	handOver func(context.Context) error
}

func (p predecessor) HandOver(ctx context.Context) ([]byte, error) {
	p.note("hand over")
	return []byte("state"), p.handOver(ctx)
}

// oldStopper has the method Stop in the form from before version 0.1.0.
type oldStopper struct{ predecessor predecessor }

func (o oldStopper) Start(ctx context.Context, s Start) error { return o.predecessor.Start(ctx, s) }
func (o oldStopper) Run(ctx context.Context) error            { return o.predecessor.Run(ctx) }
func (o oldStopper) Stop(ctx context.Context) ([]byte, error) { return o.predecessor.HandOver(ctx) }

// halfConverted has HandOver, and still the old Stop.
type halfConverted struct{ predecessor }

func (halfConverted) Stop(context.Context) ([]byte, error) { return nil, errors.New("broken") }

func TestWhatAnInstanceInheritsAndLeaves(t *testing.T) {
	works := func(context.Context) error { return nil }
	fails := func(context.Context) error { return errors.New("broken") }
	overruns := func(ctx context.Context) error { <-ctx.Done(); return nil }
	asItIs := func(p predecessor) Application { return p }
	old := func(p predecessor) Application { return oldStopper{p} }
	both := func(p predecessor) Application { return halfConverted{p} }
	for name, tt := range map[string]struct {
		app      func(predecessor) Application
		handOver func(context.Context) error
		epoch    policy.Epoch
		want     []string
		reason   string
	}{
		"HandOver":              {asItIs, works, 7, []string{"inherit 7 true", `leave 7 "state"`}, "stopped"},
		"HandOver fails":        {asItIs, fails, 7, []string{"inherit 7 true", `leave 7 ""`}, "HandOver: broken"},
		"HandOver is too slow":  {asItIs, overruns, 7, []string{"inherit 7 true", `leave 7 ""`}, "killed"},
		"the old Stop":          {old, works, 7, []string{"inherit 7 true", `leave 7 "state"`}, "stopped"},
		"the old Stop fails":    {old, fails, 7, []string{"inherit 7 true", `leave 7 "state"`}, "Stop: broken"},
		"HandOver and old Stop": {both, works, 7, []string{"inherit 7 true", `leave 7 "state"`}, "Stop: broken"},
		"an app without either": {func(p predecessor) Application { return p.script }, works, 7, []string{"inherit 7 false", `leave 7 ""`}, "stopped"},
		"a local app":           {asItIs, works, 0, nil, "stopped"},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, func(t *testing.T) {
				var told Start
				c, p := &carried{}, predecessor{&script{start: func(_ context.Context, s Start) error { told = s; return nil }}, tt.handOver}
				i := Go{New: func() Application { return tt.app(p) }, StopTimeout: time.Second, Handovers: c}.Start(Start{App: "a", Epoch: tt.epoch})
				<-i.Started()
				i.Stop()
				if reason := i.Result().Reason; !slices.Equal(c.calls, tt.want) || !strings.Contains(reason, tt.reason) {
					t.Errorf("calls %q and reason %q, want %q and %q", c.calls, reason, tt.want, tt.reason)
				}
				if (string(told.Payload) == "inherited") != (tt.epoch > 0) {
					t.Errorf("the payload is %q", told.Payload)
				}
				if name == "HandOver" {
					p.expect(t, "start", "prep_stop", "run ended: "+ErrStopped.Error(), "hand over", "stop")
				}
			})
		})
	}
}

func TestAppIsNotStartedIfItWasKilledWhileItsStateWasRead(t *testing.T) {
	in(t, func(t *testing.T) {
		killed, a := make(chan struct{}), &script{}
		i := Go{New: func() Application { return a }, StopTimeout: time.Second, Handovers: &carried{inherit: func() { <-killed }}}.Start(twoPhases)
		synctest.Wait()
		i.Kill(nil)
		close(killed)
		if err := i.Result().Err; !errors.Is(err, ErrFenced) {
			t.Errorf("the start ends with %v", err)
		}
		a.expect(t)
	})
}

func TestOnlyAnAppForOverlapRepeatsAFailedTakeoverAsFailover(t *testing.T) {
	for _, tt := range []struct {
		overlap bool
		want    []policy.StartType
	}{
		{true, []policy.StartType{policy.StartTakeover, policy.StartFailover}},
		{false, []policy.StartType{policy.StartTakeover}},
		{true, []policy.StartType{policy.StartNormal}},
	} {
		in(t, func(t *testing.T) {
			var told []policy.StartType
			var previous context.Context
			reported := 0
			g := Go{StopTimeout: time.Second, New: func() Application {
				return &script{start: func(ctx context.Context, s Start) error {
					if ctx.Err() != nil || previous != nil && previous.Err() == nil {
						t.Error("an attempt must have the only context that has not ended")
					}
					previous = ctx
					told = append(told, s.Kind)
					return errors.New("no predecessor")
				}}
			}}
			if tt.overlap {
				g.Overlap = func(error) { reported++ }
			}
			if g.Start(Start{StartType: tt.want[0]}).Result().Started || !slices.Equal(told, tt.want) || reported != len(told)-1 {
				t.Errorf("overlap %t: starts %q with %d reports, want %q", tt.overlap, told, reported, tt.want)
			}
		})
	}
}
