package machinetest

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

func TestHeldAppsCostNothingUntilTheyMayMove(t *testing.T) {
	scope.Slow(t)
	const hold = 30 * time.Second
	for _, kind := range []string{"paused failover", "paused return", "failback"} {
		t.Run(kind, func(t *testing.T) {
			var apps []machine.AppConfig
			for i := range 10 {
				s := specOf(policy.App(fmt.Sprint("a", i)), "n1", "n2", "n3")
				if kind == "failback" {
					s.Failback.Delay = policy.Duration(hold)
				}
				apps = append(apps, startedAtBoot(distributedApp(s)))
			}
			c, target := clusterWith(t, apps...), "n1"
			c.bootAll()
			if kind == "paused failover" {
				target = "n2"
			} else {
				c.node("n1").kill()
				c.run(10 * time.Second)
			}
			if kind != "failback" {
				c.order("n2", machine.Command{Verb: machine.VerbPause, For: hold}, "ok")
			}
			if target == "n1" {
				c.node("n1").boot()
			} else {
				c.node("n1").kill()
			}
			c.run(hold / 2)
			for range 50 {
				c.run(100 * time.Millisecond)
				for _, name := range []string{target, "n3"} {
					if decided := reflect.ValueOf(c.node(name).m).Elem().FieldByName("agenda").FieldByName("decided").Len(); decided > 0 {
						t.Fatalf("%s has decided about %d apps in an idle step", name, decided)
					}
				}
			}
			if runs := len(c.node(target).runIDs()); runs != 0 {
				c.failWithTrace("the apps were not held")
			}
			if c.run(hold / 2); len(c.node(target).runIDs()) != len(apps) {
				c.failWithTrace("the apps have not moved in time")
			}
		})
	}
}
