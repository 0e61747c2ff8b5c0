package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

func TestSlowFailoverNamesItsSlowStep(t *testing.T) {
	const delay = 2 * time.Second
	for _, test := range []struct {
		name  string
		fault func(c *cluster) // n1 has just died
		want  string           // empty: the failover is not slow
	}{
		{"no fault", func(*cluster) {}, ""},
		{"one claim is lost", func(c *cluster) { c.node("n2").lose = 1 }, ""},
		{"many claims are lost", func(c *cluster) { c.node("n2").lose = 4 }, "the store needed"},
		{"many answers are lost", func(c *cluster) { c.node("n2").unknown = 4 }, "the store needed"},
		{"slow disk", func(c *cluster) { c.node("n2").diskSlow = delay }, "to write the epoch to its disk"},
		{"the command waits behind others", func(c *cluster) {
			n2 := c.node("n2")
			for n2.slowStart = 2 * delay; len(n2.runs) == 0; {
				c.run(100 * time.Millisecond)
			}
			c.run(delay)
			n2.step(machine.Executed{Run: n2.runIDs()[0]})
		}, "to execute the command"},
		{"the app itself starts slowly", func(c *cluster) { c.node("n2").slowStart = 2 * delay }, ""},
		{"the better node dies too", func(c *cluster) {
			c.run(4900 * time.Millisecond)
			c.node("n2").lose = 1000
			c.run(delay)
			c.node("n2").kill()
		}, "for a better node"},
		{"paused on purpose", func(c *cluster) {
			c.node("n2").call(machine.Command{Verb: machine.VerbPause, For: 10 * time.Second})
		}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			app := startedAtBoot(distributedApp(myappSpec))
			app.Spec.Timeout = policy.Timeout(5 * time.Second)
			c := clusterWith(t, app)
			c.bootAll()
			c.node("n1").kill()
			test.fault(c)
			c.run(30 * time.Second)
			c.wantCopies(1)
			_, report, _ := strings.Cut(c.trace.String(), "slow_failover")
			if report, _, _ = strings.Cut(report, "\n"); !strings.Contains(report, test.want) || test.want == "" && report != "" {
				c.failWithTrace("the report is \"" + report + "\", want \"" + test.want + "\"")
			}
		})
	}
}

func TestSlowDiskIsReportedForEveryKindOfFailover(t *testing.T) {
	for _, kind := range []string{"the node stops", "after", "with"} {
		db, web := startedAtBoot(distributedApp(specOf("db", "n1", "n2"))), startedAtBoot(distributedApp(specOf("web", "n1", "n2")))
		db.Spec.FullStart, web.Spec.FullStart = true, true
		want := []string{"db", "web"}
		switch kind {
		case "after":
			web.After = []policy.App{"db"}
		case "with":
			db.Spec.Together, web.Spec.Together, want = []policy.App{"db", "web"}, []policy.App{"db", "web"}, want[:1]
		}
		c := clusterWith(t, db, web)
		c.node("n1").slowStops = map[policy.App]time.Duration{"web": 500 * time.Millisecond}
		c.bootAll()
		if c.node("n2").diskSlow = 2 * time.Second; kind == "the node stops" {
			c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
		} else {
			c.node("n1").kill()
		}
		c.run(30 * time.Second)
		for _, app := range want {
			c.wantInTrace("slow_failover " + app)
		}
	}
}

// The store can't take the proof of death. A short loss of the quorum costs no lease, and a long one costs all leases.
func TestLostQuorumMakesAFailoverSlow(t *testing.T) {
	for _, outage := range []time.Duration{6 * time.Second, 30 * time.Second} {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.lease = policy.NewLease(10*time.Second, policy.EmbeddedKVOutage)
		c.node("n1").host, c.node("n2").host = c.node("n3").host, c.node("n3").host
		c.bootAll()
		c.run(20 * time.Second)
		c.lost = true
		c.node("n1").kill()
		c.run(outage)
		c.lost = false
		c.run(30 * time.Second)
		c.wantInTrace("the proof of the owner's death came")
	}
}

func TestThawedNodeSuspectsNobody(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.lease = policy.NewLease(10*time.Second, policy.EmbeddedKVOutage)
	c.bootAll()
	c.node("n2").frozen = true
	c.run(2 * time.Second)
	c.node("n2").frozen = false
	c.node("n2").step(machine.Tick{})
	c.run(time.Second)
	if strings.Contains(c.trace.String(), "n2 node_suspect") {
		c.failWithTrace("n2 suspects a healthy node")
	}
}

func TestFrozenStandbyMakesAFailoverSlow(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.lease = policy.NewLease(10*time.Second, policy.EmbeddedKVOutage)
	c.bootAll()
	c.run(20 * time.Second)
	c.node("n2").frozen = true
	c.node("n3").kill()
	c.node("n1").kill()
	c.run(6 * time.Second)
	c.node("n2").frozen = false
	c.node("n2").step(machine.Tick{})
	c.run(30 * time.Second)
	c.wantInTrace("this node was frozen for")
}

// An election makes one renewal slow. The claims of a failover must not wait for the next renewal.
func TestOneSlowRenewalDelaysNoFailover(t *testing.T) {
	var apps []machine.AppConfig
	for _, name := range []policy.App{"a", "b", "c"} {
		apps = append(apps, startedAtBoot(distributedApp(specOf(name, "n1", "n2"))))
	}
	c := clusterWith(t, apps...)
	n1, n2 := c.node("n1"), c.node("n2")
	n1.host = n2.host
	c.bootAll()
	slow := c.lease.Request + 50*time.Millisecond
	for n2.late = slow; n2.late > 0; {
		c.run(10 * time.Millisecond)
	}
	c.run(slow + 10*time.Millisecond)
	n1.kill()
	n2.step(machine.Disconnected{Node: n1.name})
	if c.run(100 * time.Millisecond); len(n2.runIDs()) != len(apps) {
		c.failWithTrace("some apps still wait")
	}
}

func TestFailoverAfterANewSpecificationIsNotSlow(t *testing.T) {
	infinite := specOf("myapp", "n1", "n2")
	infinite.Timeout = policy.Infinite
	for _, before := range []policy.Spec{infinite, specOf("myapp", "n1")} {
		c := clusterWith(t, startedAtBoot(distributedApp(before)))
		c.bootAll()
		c.node("n1").kill()
		c.run(time.Minute)
		c.applyAt("n2", specOf("myapp", "n1", "n2"))
		c.run(10 * time.Second)
		if c.wantCopies(1); strings.Contains(c.trace.String(), "slow_failover") {
			c.failWithTrace("the failover counts as slow")
		}
	}
}

func TestLostQuorumIsReportedForAnAppThatWaitsForAnother(t *testing.T) {
	db, web := startedAtBoot(distributedApp(specOf("db", "n1", "n2"))), startedAtBoot(distributedApp(specOf("web", "n1", "n2")))
	web.After = []policy.App{"db"}
	c := clusterWith(t, db, web)
	c.lease = policy.NewLease(10*time.Second, policy.EmbeddedKVOutage)
	c.node("n1").host, c.node("n2").host = c.node("n3").host, c.node("n3").host
	c.bootAll()
	c.run(20 * time.Second)
	c.lost = true
	c.node("n1").kill()
	c.run(6 * time.Second)
	c.lost = false
	c.run(30 * time.Second)
	c.wantInTrace("slow_failover web")
}
