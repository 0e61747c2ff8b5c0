package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

func TestSinceCountsFromTheChange(t *testing.T) {
	app := startedAtBoot(distributedApp(myappSpec))
	app.Spec.Timeout, app.Restart = policy.Timeout(time.Minute), policy.Restart{Max: 3, Within: time.Second}
	c := clusterWith(t, app)
	c.bootAll()
	began := c.node("n2").document().Apps[0].Since
	wantAfter := func(what string, got policy.Time, least, most time.Duration) {
		t.Helper()
		if after := got.UTC().Sub(began.UTC()); after < least || after > most {
			t.Errorf("%s since %v after the first start, want %v to %v", what, after, least, most)
		}
	}
	c.run(time.Minute)
	c.node("n1").crash("myapp", false)
	c.run(time.Minute)
	wantAfter("myapp runs", c.node("n2").document().Apps[0].Since, time.Minute, 71*time.Second)

	c.node("n1").kill()
	c.run(20 * time.Second)
	c.node("n3").reboot() // n3 has only the records now
	for _, n := range []string{"n2", "n3"} {
		d := c.node(n).document()
		if d.Nodes[0].State != status.NodeDown || d.Apps[0].State != status.AppFailingOver {
			t.Fatalf("%s says: n1 is %s, myapp is %s", n, d.Nodes[0].State, d.Apps[0].State)
		}
		wantAfter(n+" says: n1 is down", d.Nodes[0].Since, 2*time.Minute, 135*time.Second)
		wantAfter(n+" says: myapp fails over", d.Apps[0].Since, 2*time.Minute, 135*time.Second)
	}
}
