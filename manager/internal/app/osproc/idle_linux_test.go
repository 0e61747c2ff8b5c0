package osproc

import (
	"testing"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/wait"
)

func TestIdleInstanceRunsItsChecks(t *testing.T) {
	t.Parallel()
	r := newRig()
	check := policy.Check{Exec: []string{"true"}, Interval: 10 * time.Millisecond, Timeout: time.Minute, Retries: 1}
	r.Command.Checks.Ready = check
	i := Idle{&r.Runner}.Start(run.Start{App: "address"})
	wait.For(t, "the instance is ready", func() bool { return async.Closed(i.Started()) })
	if i.Stop(); !i.Result().Normal || i.PID() != 0 {
		t.Errorf("process %d, after a stop: %+v", i.PID(), i.Result())
	}

	check.Exec = []string{"false"}
	r.Command.Checks.Health = check
	if result := (Idle{&r.Runner}).Start(run.Start{App: "address"}).Result(); result.Normal || result.Cause.Kind != status.ExitUnhealthy {
		t.Errorf("with a failing check: %+v", result)
	}
}
