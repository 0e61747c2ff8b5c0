package machinetest

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// In these tests, the nodes know different things about a failback: they have other files, clocks or links.

func TestEqualNodeThatCannotHearTheOwnerHoldsNoAppBack(t *testing.T) {
	withAndWithout(t, "apply", func(t *testing.T, apply bool) {
		c, n1, n2, n3 := withoutEqualNodes(t, numberedApps(6, "n1+n2", "n3"))
		if apply {
			c.applyNewTimeout()
		}
		n1.deafTo = n3
		n1.boot()
		n2.boot()
		if c.run(60 * time.Second); len(n3.runIDs()) > 0 {
			t.Errorf("the nodes run %v apps", c.runsByNode())
		}
	})
}

func TestEqualNodeWithAnotherClockHoldsNoAppBack(t *testing.T) {
	apps := numberedApps(4, "n1+n2", "n3")
	for _, a := range apps {
		a.Spec.Failback.HealthyFor = policy.Duration(time.Minute)
	}
	c, n1, n2, _ := withoutEqualNodes(t, apps)
	n2.slept = time.Minute
	n2.boot()
	c.run(50 * time.Second)
	n1.boot()
	if c.run(20 * time.Second); len(n2.runIDs()) != 4 {
		t.Errorf("the nodes run %v apps", c.runsByNode())
	}
}

// n2 is not in the list of a101, so its files don't say what that app needs.
func TestAppDoesNotWaitForADependencyThatCannotMove(t *testing.T) {
	scope.Slow(t)
	withAndWithout(t, "other files", func(t *testing.T, differ bool) {
		apps := numberedApps(3, "n1", "n3")
		apps[0].Spec.Groups, apps[2].Spec.Groups = groupsOf([]string{"n3"}), groupsOf([]string{"n2", "n3"})
		apps[1].After, apps[2].After = []policy.App{"a100"}, []policy.App{"a101"}
		c, n1, n2, n3 := withoutEqualNodes(t, apps)
		c.conf = func(cfg *machine.Config) {
			if differ && cfg.Self == n2.name {
				cfg.Apps[1].After, cfg.Apps[1].Defined, cfg.Apps[1].Start = nil, false, false
			}
		}
		n3.call(machine.Command{Verb: machine.VerbPermit, App: "a100"})
		c.run(10 * time.Second)
		n1.boot()
		c.run(10 * time.Second)
		n2.boot()
		c.run(10 * time.Second)
		replied := false
		c.see = func(s Seen) { replied = replied || s.What == SeenReply && s.Node == n2.name }
		n2.call(machine.Command{Verb: machine.VerbPermit, App: "a102", Permitted: true})
		if c.run(5 * time.Minute); fmt.Sprint(c.hosts("a102")) != "[n2]" || !replied {
			t.Errorf("a101 on %v, a102 on %v, permit has replied: %v", c.hosts("a101"), c.hosts("a102"), replied)
		}
	})
}

// After random kills and commands, each app must run on one node, and no move may be pending.
func TestRandomFailbacksComeToAnEnd(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			c := clusterWith(t, randomApps(r, 8)...)
			c.bootAll()
			for step := range 14 {
				c.disturb(r, step)
				c.run(time.Duration(r.IntN(5)*r.IntN(1500)) * time.Millisecond)
			}
			for _, n := range c.nodes {
				if n.m == nil {
					n.boot()
				}
			}
			c.run(45 * time.Second)
			for _, a := range c.nodes[0].m.Status().Apps {
				if len(c.hosts(a.Name)) != 1 || a.Cause == status.CauseHandOver || a.Cause == status.CauseAfter || a.Cause == status.CauseFailback {
					t.Errorf("%s runs on %v; the cause is %s %s", a.Name, c.hosts(a.Name), a.Cause, a.Error)
				}
			}
		})
	}
}

// randomApps returns apps with different lists, dependencies and delays.
func randomApps(r *rand.Rand, count int) []machine.AppConfig {
	lists := [][]string{{"n1+n2", "n3"}, {"n1+n2", "n3"}, {"n1", "n3"}, {"n2", "n1", "n3"}, {"n2+n3", "n1"}, {"n1+n3", "n2"}}
	apps, order := numberedApps(count, "n1"), r.Perm(count)
	for place, i := range order {
		apps[i].Spec.Groups = groupsOf(lists[r.IntN(len(lists))])
		if place > 0 && r.IntN(2) == 0 {
			apps[i].After = []policy.App{apps[order[r.IntN(place)]].App}
		}
		if r.IntN(4) == 0 {
			apps[i].Spec.Failback.Delay = policy.Duration(time.Duration(1+r.IntN(8)) * time.Second)
		}
	}
	return apps
}

// disturb boots or kills a random node, or gives it a command.
func (c *cluster) disturb(r *rand.Rand, step int) {
	n, app := c.nodes[r.IntN(len(c.nodes))], c.apps[r.IntN(len(c.apps))].App
	n.slowStop, n.slowStart = time.Duration(r.IntN(3))*700*time.Millisecond, time.Duration(r.IntN(3))*500*time.Millisecond
	verbs := []machine.Verb{machine.VerbTakeover, machine.VerbPermit, machine.VerbStart}
	switch choice := r.IntN(7); {
	case n.m == nil:
		n.boot()
	case choice < len(verbs):
		n.call(machine.Command{Verb: verbs[choice], App: app, Permitted: true})
	case choice < 6:
		n.kill()
	default:
		var specs []policy.Spec
		for _, a := range c.apps {
			s := *a.Spec
			s.Timeout = policy.Timeout(time.Duration(step+1) * 100 * time.Millisecond)
			specs = append(specs, s)
		}
		c.applyAt(n.name.Base(), specs...)
	}
}
