package run

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/tests/kit/bubble"
)

func TestARecoveryIsNeverBrokenOff(t *testing.T) {
	const never = 10_000 * time.Second
	for _, c := range []struct {
		name, ready, health string
		limit               time.Duration
		recovery            trap.Recovery
		isProlonged         bool
		lives               time.Duration
	}{
		{name: "a database gets ready late", ready: "-", recovery: trap.MayRecover, isProlonged: true, lives: never},
		{name: "with a start_timeout", ready: "-", limit: time.Minute, recovery: trap.Recovers, lives: never},
		{name: "another program", ready: "-", lives: never},
		{name: "no ready check", health: "-", recovery: trap.MayRecover, lives: never},
		{name: "no ready check, but a start_timeout", health: "-", limit: 10 * time.Second, recovery: trap.MayRecover, lives: 12 * time.Second},
		{name: "no ready check, and another program", health: "-", lives: 32 * time.Second},
		{name: "a database that was ready", ready: "+", health: "-", recovery: trap.MayRecover, lives: 2 * time.Second},
		{name: "a database that hangs", health: "+-", recovery: trap.MayRecover, lives: 3 * time.Second},
		{name: "the port opens before the recovery", ready: "+", health: "-", recovery: trap.Recovers, lives: never},
		{name: "and outlasts start_timeout", ready: "+", health: "-", limit: 10 * time.Second, recovery: trap.Recovers, lives: 13 * time.Second},
		{name: "a recovery while it runs", health: "+-", limit: time.Second, recovery: trap.Recovers, lives: never},
	} {
		bubble.Test(t, func(t *testing.T) {
			check := func(script string) policy.Check {
				return policy.Check{TCP: script, Interval: time.Second, Timeout: time.Second, Retries: 3}
			}
			checks, began := policy.Checks{Ready: check(c.ready), Health: check(c.health), StartTimeout: c.limit}, time.Now()
			i := Launch(time.Minute, func(i *Instance) (Result, error) {
				i.Watch(checks, scriptedProbe(c.ready), scriptedProbe(c.health))
				i.AllowRecovery(checks, func() trap.Recovery { return c.recovery })
				err := i.MarkStarted()
				<-i.Ending().Done()
				return Result{Started: true, Normal: true}, err
			})
			defer time.AfterFunc(never, i.Stop).Stop()
			i.Result()
			if time.Since(began) != c.lives || (i.StartExtension() > never) != c.isProlonged {
				t.Errorf("%s: it has lived for %v, and its start may take %v", c.name, time.Since(began), i.StartExtension())
			}
		})
	}
}
