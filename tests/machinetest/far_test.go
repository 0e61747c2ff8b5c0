package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// The time that a write waits for the batch before it does not show an overloaded store.
func TestManyAppsFailOverOnASlowLink(t *testing.T) {
	const count, link = 30, 500 * time.Millisecond
	var apps []machine.AppConfig
	for i := range count {
		apps = append(apps, startedAtBoot(distributedApp(specOf(policy.App(fmt.Sprint("a", 100+i)), "n1", "n2"))))
	}
	c := clusterWith(t, apps...)
	c.lease = policy.NewLease(10*time.Second, policy.EmbeddedKVOutage)
	c.bootAll()
	c.node("n2").far.rtt = link
	c.run(20 * time.Second)
	c.node("n1").kill()
	c.run(c.lease.TTL + 8*link)
	if running := len(c.node("n2").runIDs()); running < count {
		t.Errorf("only %d of %d apps run", running, count)
	}
}
