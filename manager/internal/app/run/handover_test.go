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

type stateFromStop struct{ predecessor }

func (stateFromStop) Stop(context.Context) ([]byte, error) { return nil, nil }

func TestWhatAnInstanceInheritsAndLeaves(t *testing.T) {
	works := func(context.Context) error { return nil }
	fails := func(context.Context) error { return errors.New("broken") }
	overruns := func(ctx context.Context) error { <-ctx.Done(); return nil }
	asItIs := func(p predecessor) Application { return p }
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

func TestAppWhoseStopReturnsStateIsNotStarted(t *testing.T) {
	in(t, func(t *testing.T) {
		p := predecessor{script: &script{}}
		i := Go{New: func() Application { return stateFromStop{p} }, StopTimeout: time.Second}.Start(Start{})
		if err := i.Result().Err; !errors.Is(err, errStopsWithState) {
			t.Errorf("the start ends with %v", err)
		}
		p.expect(t)
	})
}
