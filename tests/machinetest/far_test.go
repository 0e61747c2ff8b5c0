package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

func (c *cluster) outage(d time.Duration) { c.lost = true; c.run(d); c.lost = false }

const slowLink = 500 * time.Millisecond

// farStandby returns a cluster whose apps run on n1. Their standby n2 has a slow link. On the same host, n2 can prove n1's death.
func farStandby(t *testing.T, count int, sameHost bool) *cluster {
	c := clusterWith(t, numberedApps(count, "n1", "n2")...)
	c.lease = policy.NewLease(10*time.Second, policy.EmbeddedKVOutage)
	if sameHost {
		c.node("n1").host = c.node("n2").host
	}
	c.bootAll()
	c.node("n2").far.rtt = slowLink
	c.run(20 * time.Second)
	return c
}

// The time that a write waits for the batch before it does not show an overloaded store. Neither does an election.
func TestManyAppsFailOverOnASlowLink(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "an election", func(t *testing.T, election bool) {
		const count = 30
		c := farStandby(t, count, true)
		n1, n2 := c.node("n1"), c.node("n2")
		n1.kill()
		n2.step(machine.Disconnected{Node: n1.name})
		if election {
			c.outage(1200 * time.Millisecond)
		}
		c.run(12 * slowLink)
		if running := len(n2.runIDs()); running < count {
			t.Errorf("only %d of %d apps run", running, count)
		}
	})
}

// The first outage makes one renewal slow. That must not use up the time that the lease keeps for the second.
func TestLeaseSurvivesTwoOutages(t *testing.T) {
	lease := policy.NewLease(20*time.Second, policy.ExternalKVOutage)
	for phase := range time.Duration(10) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.lease = lease
		c.bootAll()
		c.run(lease.TTL + lease.Renew*phase/10)
		c.outage(4 * time.Second)
		c.run(6 * time.Second)
		c.outage(9 * time.Second)
		c.run(lease.TTL)
		if strings.Contains(c.trace.String(), "n1 kill") {
			c.failWithTrace("the app was killed")
		}
	}
}

func TestOneLateRenewalDoesNotSlowDownAFailover(t *testing.T) {
	scope.Slow(t)
	c := farStandby(t, 60, false)
	c.node("n1").kill()
	c.run(7200 * time.Millisecond)
	c.node("n2").late = 200 * time.Millisecond // the last renewal before the claims
	c.run(20 * slowLink)
	if running := len(c.node("n2").runIDs()); running < 60 {
		t.Errorf("only %d apps run", running)
	}
}

func TestOneQuickRenewalDoesNotSlowDownAFailover(t *testing.T) {
	scope.Slow(t)
	c := farStandby(t, 60, false)
	n2 := c.node("n2")
	c.node("n1").kill()
	c.run(6200 * time.Millisecond)
	n2.far.rtt = 380 * time.Millisecond // the last renewal before the claims
	c.run(c.lease.Renew)
	n2.far.rtt = slowLink
	c.run(20 * slowLink)
	if running := len(n2.runIDs()); running < 60 {
		t.Errorf("only %d apps run", running)
	}
}

func TestLinkBecomesSlowWhenTheFailoverBegins(t *testing.T) {
	scope.Slow(t)
	c := farStandby(t, 100, false)
	n2 := c.node("n2")
	n2.far.rtt = 0
	c.run(30 * time.Second)
	n2.far.rtt = slowLink
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(50 * slowLink) // the node needs some renewals to learn the new time
	if running := len(n2.runIDs()); running < 100 {
		t.Errorf("only %d apps run", running)
	}
}

// failback returns a cluster whose 50 apps run on n2, just after the better node n1 has booted.
func failback(t *testing.T) (c *cluster, n1, n2 *testNode) {
	c = farStandby(t, 50, true)
	n1, n2 = c.node("n1"), c.node("n2")
	n2.far.rtt = 0
	n1.kill()
	c.run(2 * c.lease.TTL)
	n1.boot()
	return c, n1, n2
}

func TestFailbackStopsFewAppsAtOnce(t *testing.T) {
	scope.Slow(t)
	c, n1, n2 := failback(t)
	n1.far.rtt = slowLink
	for range 600 {
		if c.run(slowLink / 10); len(n1.runIDs())+len(n2.runIDs()) < 50-16 {
			t.Fatalf("only %d and %d apps run", len(n1.runIDs()), len(n2.runIDs()))
		}
	}
	if len(n1.runIDs()) != 50 {
		t.Errorf("only %d apps have moved back", len(n1.runIDs()))
	}
}

func TestAppsThatStopSlowlyDoNotBlockAFailback(t *testing.T) {
	scope.Slow(t)
	c, n1, n2 := failback(t)
	n2.slowStop = 10 * c.lease.TTL
	if c.run(n2.slowStop + 5*c.lease.TTL); len(n1.runIDs()) != 50 {
		t.Errorf("only %d apps have moved back", len(n1.runIDs()))
	}
}

// The third node has left the apps to the second. No record of an app changes when the second dies.
func TestBetterNodeDiesBeforeItClaims(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("web", "n1", "n2", "n3"))))
	c.bootAll()
	c.run(2 * c.lease.TTL)
	c.node("n2").lose = 1000
	c.node("n1").kill()
	c.run(3 * c.lease.TTL)
	c.node("n2").kill()
	if c.run(3 * c.lease.TTL); len(c.node("n3").runIDs()) != 1 {
		c.failWithTrace("n3 does not run the app")
	}
}
