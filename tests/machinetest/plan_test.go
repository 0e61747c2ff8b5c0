package machinetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// estate is a cluster with myapp and vip, whose files split or join the two.
type estate struct {
	*cluster
	kept        *keptCluster // nil: regent copies nothing
	r           *rand.Rand
	old, wanted []policy.Spec
	story       []string
}

func newEstate(t *testing.T, seed uint64) *estate {
	e := &estate{r: rand.New(rand.NewPCG(seed, 0))}
	joins := e.r.IntN(2) == 0
	addVip := func(c *cluster) {
		c.apps = append(c.apps, startedAtBoot(distributedApp(specOf("vip", "n1", "n2", "n3"))))
		if !joins {
			inOneGroup(c)
		}
	}
	switch data := e.pick("kept", "kept", "kept", "copied by hand", "stranded", "none"); data {
	case "kept":
		e.kept = keptOnN1(t, func(k *keptCluster) { addVip(k.cluster) })
		e.cluster = e.kept.cluster
	case "copied by hand":
		e.cluster = heldByN1(t, addVip)
	default:
		e.cluster = clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		addVip(e.cluster)
		e.bootAll()
		if data == "stranded" {
			e.node("n1").findsState("/srv/shop")
		}
	}
	for _, a := range e.apps {
		e.old = append(e.old, *a.Spec)
		s := e.randomSpec(a.App)
		if joins && a.App == "vip" {
			s = e.wanted[0]
			s.App = a.App
		} else if joins {
			s.Together = [][]policy.App{{"myapp", "vip"}, {"vip", "myapp"}}[e.r.IntN(2)]
		}
		e.wanted = append(e.wanted, s)
	}
	return e
}

func (e *estate) pick(of ...string) string {
	choice := of[e.r.IntN(len(of))]
	e.story = append(e.story, choice)
	return choice
}

func (e *estate) randomSpec(app policy.App) policy.Spec {
	s := specOf(app)
	for i, at := range e.r.Perm(3) {
		if name := e.nodes[at].name; i > 0 && e.r.IntN(4) == 0 {
			s.Groups[len(s.Groups)-1] = append(s.Groups[len(s.Groups)-1], name)
		} else {
			s.Groups = append(s.Groups, []node.Name{name})
		}
	}
	switch e.pick("at once", "at once", "never", "late") {
	case "never":
		s.Takeover = policy.Never
	case "late":
		s.Failback.Delay = policy.Duration(time.Hour)
	}
	return s
}

func (e *estate) complicate() {
	n := e.node(e.pick("n1", "n2", "n3"))
	switch e.pick("nothing", "takeover", "drain", "forbid", "pause", "other settings", "failing copies", "down") {
	case "takeover":
		n.call(takeMyapp)
	case "drain":
		n.call(drain(node.Name(n.name.Base())))
	case "forbid":
		n.call(machine.Command{Verb: machine.VerbPermit, App: "myapp"})
	case "pause":
		n.call(pauseFor("", time.Hour))
	case "other settings":
		if !slices.Contains(e.hosts("myapp"), n.name.Base()) {
			e.setDiffers(true, n.name.Base())
		}
	case "failing copies":
		if e.kept != nil {
			e.kept.copiers[n.name].early, e.kept.copiers[n.name].last = failingCopy, failingCopy
			e.run(time.Minute)
		}
	case "down":
		if n.name.Base() == "n3" {
			n.kill()
		}
	}
	e.run(15 * time.Second)
}

func (e *estate) plan() (rollout.Plan, []rollout.Refusal) {
	var nodes []rollout.Node
	for _, n := range e.nodes {
		survey := config.Survey{Specs: e.wanted, ClusterSpecs: e.old, Apps: []policy.App{"myapp", "vip"}}
		if e.apps[0].HasData {
			survey.Hashes = config.Settings{"apps.myapp.data": "hash"}
		}
		if e.kept != nil {
			survey.Copies = map[policy.App][]string{"myapp": {}}
		}
		if n.m != nil {
			nodes = append(nodes, rollout.Node{Survey: survey, Name: n.name, InUse: survey.Hashes})
		}
	}
	return rollout.Decide(e.node("n1").document(), nodes)
}

// carryOut returns the nodes on which each app has started.
func (e *estate) carryOut(plan rollout.Plan) map[policy.App][]node.Name {
	for _, s := range plan.Stop {
		e.order("n1", everywhere(machine.VerbStop, s.App), "ok")
	}
	e.order("n1", machine.Command{Verb: machine.VerbConfig, Apply: e.applied(plan.Specs)}, "ok")
	starts, see := map[policy.App][]node.Name{}, e.see
	e.see = func(s Seen) {
		if s.What == SeenStart {
			starts[s.App] = append(starts[s.App], s.Node)
		}
		if see != nil {
			see(s)
		}
	}
	for _, s := range plan.Start {
		e.node("n1").call(everywhere(machine.VerbStart, s.App))
	}
	e.run(30 * time.Second)
	return starts
}

func keepsPromise(p rollout.Place, starts []node.Name) bool {
	switch {
	case len(p.On) == 0:
		return true
	case len(starts) == 0 || !slices.Contains(p.On, starts[0]):
		return false
	case len(p.Then) > 0:
		return len(starts) == 2 && slices.Contains(p.Then, starts[1])
	}
	return p.MayMove || len(starts) == 1
}

func TestThePlanOfApplyIsWhatThenHappens(t *testing.T) {
	t.Parallel()
	seeds := uint64(400)
	if scope.Short(t) {
		seeds = 60
	}
	var all, named, moving int
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			e := newEstate(t, seed)
			e.complicate()
			e.complicate()
			plan, refusals := e.plan()
			if len(refusals) > 0 {
				return
			}
			starts := e.carryOut(plan)
			for _, s := range plan.Start {
				all++
				named += min(len(s.Place.On), 1)
				moving += min(len(s.Place.Then), 1)
				for _, app := range s.Group {
					if !keepsPromise(s.Place, starts[app]) {
						e.failWithTrace(fmt.Sprintf("%q: the plan is %s, but %s has started on %v", e.story, status.Join(plan.Effects, "; "), app, starts[app]))
					}
				}
			}
		})
	}
	t.Logf("%d starts, %d with a node, %d with a move", all, named, moving)
	if all > 50 && (named < all*2/3 || moving == 0) {
		t.Error("the plans promise too little")
	}
}
