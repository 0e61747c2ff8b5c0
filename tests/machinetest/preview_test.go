package machinetest

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/scope"
)

// previewed is a group of four whose operator reads each preview. git and wiki need db, and proxy needs nothing.
type previewed struct {
	*cluster
	story  []string
	events []string // "+APP@NODE" when a start begins, "-APP@NODE" when the instance is gone
}

var previewedGroup = []policy.App{"db", "git", "proxy", "wiki"}

func bootPreviewed(t *testing.T) *previewed {
	apps := estateApps()
	wiki := estateApps()[1]
	wiki.App, wiki.Spec.App = "wiki", "wiki"
	apps = append(apps, wiki)
	for i := range apps {
		apps[i].Spec.Together, apps[i].Needs.Group = previewedGroup, previewedGroup
	}
	g := &previewed{cluster: clusterWith(t, apps...)}
	g.see = func(s Seen) {
		switch s.What {
		case SeenStart:
			g.events = append(g.events, fmt.Sprintf("+%s@%s", s.App, s.Node))
		case SeenGone:
			g.events = append(g.events, fmt.Sprintf("-%s@%s", s.App, s.Node))
		}
	}
	g.bootAll()
	return g
}

func (g *previewed) status() *status.Document { return g.node("n3").document() }

// give sends the command that package remote would send.
func (g *previewed) give(a explain.Action) {
	app := g.status().FindApp(a.App)
	switch a.Verb {
	case "start":
		g.node("n3").call(everywhere(machine.VerbStart, a.App))
	case "stop":
		cmd := everywhere(machine.VerbStop, a.App)
		cmd.Member = app.Apart && !a.Group
		g.node("n3").call(cmd)
	case "restart":
		g.node(app.Node.Base()).call(machine.Command{Verb: machine.VerbRestart, App: a.App})
	case "takeover":
		g.node(a.Node.Base()).call(machine.Command{Verb: machine.VerbTakeover, App: a.App})
	case "drain":
		g.node("n3").call(drain(node.Name(a.Node.Base())))
	case "undrain":
		g.node("n3").call(undrain(node.Name(a.Node.Base())))
	}
	g.run(3 * time.Second)
}

// crashUntilItWaits lets a member fail on all nodes, until its next try is far away. Then it would work again.
func (g *previewed) crashUntilItWaits(app policy.App) {
	g.story = append(g.story, fmt.Sprint("crash ", app))
	for _, n := range g.nodes {
		n.failing = []policy.App{app}
	}
	g.node(g.status().FindApp(app).Node.Base()).crash(app, false)
	g.run(3 * time.Minute)
	for range 120 {
		if next := g.status().FindApp(app).NextAttempt; next.Sub(0)-time.Duration(g.now) > time.Minute {
			break
		}
		g.run(time.Second)
	}
	for _, n := range g.nodes {
		n.failing = nil
	}
}

var stepOfPreview = regexp.MustCompile(`^(\w+) (stops on|starts on|would move to|moves to) (n\d@h)(, and starts there again)?`)

// promisedEvents reads the steps as a person does.
func promisedEvents(d *status.Document, p explain.Preview) (events []string) {
	for _, step := range p.Steps {
		m := stepOfPreview.FindStringSubmatch(step)
		if m == nil {
			continue
		}
		app, verb, on, again := m[1], m[2], m[3], m[4] != ""
		if verb == "stops on" {
			events = append(events, "-"+app+"@"+on)
		}
		if verb != "stops on" || again {
			events = append(events, "+"+app+"@"+on)
		}
		if verb == "would move to" || verb == "moves to" {
			for _, old := range d.FindApp(policy.App(app)).RunsOn() {
				events = append(events, fmt.Sprintf("-%s@%s", app, old))
			}
		}
	}
	return status.Sorted(events)
}

func randomAction(r *rand.Rand) explain.Action {
	app, n := previewedGroup[r.IntN(len(previewedGroup))], node.Name(fmt.Sprintf("n%d@h", 1+r.IntN(3)))
	all := []explain.Action{
		{Verb: "stop", App: app}, {Verb: "stop", App: app}, {Verb: "stop", App: app, Group: true},
		{Verb: "start", App: app}, {Verb: "start", App: app}, {Verb: "start", App: app},
		{Verb: "restart", App: app}, {Verb: "takeover", App: app, Node: n}, {Verb: "drain", Node: n}, {Verb: "undrain", Node: n},
	}
	return all[r.IntN(len(all))]
}

func TestEachPreviewIsWhatThenHappens(t *testing.T) {
	t.Parallel()
	seeds := uint64(60)
	if scope.Short(t) {
		seeds = 10
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, g := rand.New(rand.NewPCG(seed, 0)), bootPreviewed(t)
			switch app := previewedGroup[r.IntN(len(previewedGroup))]; r.IntN(3) {
			case 0:
				g.crashUntilItWaits(app)
			case 1:
				g.story = append(g.story, fmt.Sprint("end ", app))
				g.node("n1").crash(app, true)
				g.run(3 * time.Second)
			}
			for range 12 {
				g.holdPreview(randomAction(r))
			}
		})
	}
}

func (g *previewed) holdPreview(a explain.Action) {
	g.t.Helper()
	before := g.status()
	p := explain.PreviewOf(before, a)
	if p.Refusal != "" {
		return
	}
	g.story = append(g.story, p.Title+map[bool]string{true: " --group"}[a.Group])
	g.events = nil
	g.give(a)
	promised, happened := promisedEvents(before, p), status.Sorted(g.events)
	isHeld := a.Verb == "undrain" && len(happened) == 0 // its preview allows for that
	if !slices.Equal(promised, happened) && !isHeld {
		g.t.Fatalf("%q:\nthe preview is %q\npromised: %v\nhappened: %v", g.story, p.Steps, promised, happened)
	}
	if v := explain.AftermathOf(before, g.status(), a); v.Failed {
		g.t.Fatalf("%q: nothing has failed, but the aftermath is %+v", g.story, v)
	}
}

// aftermathOf gives a command, lets something happen, and judges the command.
func (g *previewed) aftermathOf(a explain.Action, then func()) explain.Aftermath {
	before := g.status()
	g.give(a)
	then()
	g.run(5 * time.Second)
	return explain.AftermathOf(before, g.status(), a)
}

func TestACommandIsJudgedByTheAppsThatItHasTouched(t *testing.T) {
	start := explain.Action{Verb: "start", App: "git"}
	g := bootPreviewed(t)
	g.crashUntilItWaits("proxy")
	g.give(explain.Action{Verb: "stop", App: "git"})
	proxyFailsAgain := func() {
		g.node("n3").failing = []policy.App{"proxy"}
		g.run(3 * time.Minute)
	}
	if v := g.aftermathOf(start, proxyFailsAgain); v != (explain.Aftermath{}) {
		t.Errorf("the start of git is judged by the proxy: %+v", v)
	}

	g = bootPreviewed(t)
	g.give(explain.Action{Verb: "stop", App: "git"})
	if v := g.aftermathOf(start, func() { g.node("n1").crash("git", true) }); !v.Failed || v.App != "git" {
		t.Errorf("git has ended at once, but the aftermath is %+v", v)
	}

	g = bootPreviewed(t)
	g.node("n2").failing, g.node("n3").failing = []policy.App{"wiki"}, []policy.App{"wiki"}
	if v := g.aftermathOf(explain.Action{Verb: "drain", Node: "n1@h"}, func() {}); !v.Failed || v.App != "wiki" {
		t.Errorf("wiki works only on the drained node, but the aftermath is %+v", v)
	}
	g.node("n1").failing = []policy.App{"wiki"}
	if v := g.aftermathOf(explain.Action{Verb: "undrain", Node: "n1@h"}, func() {}); v.App != "wiki" {
		t.Errorf("wiki works nowhere after the undrain, but the aftermath is %+v", v)
	}
}

func TestAStopPromisesTheSameWhileItsAppKeepsCrashing(t *testing.T) {
	g := bootPreviewed(t)
	var facts, promises []string
	for range 40 {
		p := explain.PreviewOf(g.status(), explain.Action{Verb: "stop", App: "db"})
		facts, promises = append(facts, p.Facts()), append(promises, p.Promise())
		for _, n := range g.hosts("db") {
			g.node(n).crash("db", false)
		}
		g.run(800 * time.Millisecond)
	}
	if len(slices.Compact(facts)) < 3 || len(slices.Compact(promises)) != 1 {
		t.Errorf("the previews are %q, and the promises %q", slices.Compact(facts), slices.Compact(promises))
	}
}

func TestADrainPromisesTheSameAfterOneRestart(t *testing.T) {
	g := bootPreviewed(t)
	drain := explain.Action{Verb: "drain", Node: "n1@h"}
	before := explain.PreviewOf(g.status(), drain)
	g.node("n1").crash("git", false)
	g.run(10 * time.Second)
	if restarts := g.status().FindApp("git").Restarts; restarts != 1 {
		t.Fatalf("git has %d restarts", restarts)
	}
	if after := explain.PreviewOf(g.status(), drain); after.Promise() != before.Promise() {
		t.Errorf("the promise was %q, and is %q", before.Promise(), after.Promise())
	}
}

func TestAStoppedMemberLooksStopped(t *testing.T) {
	g := bootPreviewed(t)
	g.give(explain.Action{Verb: "stop", App: "db"})
	d := g.status()
	var got strings.Builder
	for _, group := range explain.GroupRows(explain.Rows(d, time.Time{}), explain.ByState) {
		got.WriteString(group.Title + ":")
		for _, r := range group.Rows {
			got.WriteString(fmt.Sprintf(" %s%v(%s)", r.Name, r.RunsOn(), r.Failover))
		}
	}
	if want := `^Running: proxy\[n1@h\]\(next: n2@h within \d+ s\)Stopped: db\[\]\(\) git\[\]\(\) wiki\[\]\(\)$`; !regexp.MustCompile(want).MatchString(got.String()) {
		t.Errorf("the rows are %s", got.String())
	}
	if survives := explain.WhyOf(d, d.FindApp("db")).Survives; survives != "" {
		t.Errorf("why says of the stopped db: %s", survives)
	}
	if running, lost := d.FindNode("n1@h").Running, explain.IfLost(d, "n1@h"); len(running) != 1 || lost != "1 app would move" {
		t.Errorf("n1 runs %v, and without it %s", running, lost)
	}
}

func TestAnAppThatRunsWellAfterAFailedMoveIsNotCrashing(t *testing.T) {
	app := startedAtBoot(distributedApp(specOf("web", "n1", "n2", "n3")))
	app.Spec.OnCrashLoop, app.Restart = policy.CrashNextNode, policy.Restart{Max: 3, Within: time.Minute}
	c := clusterWith(t, app)
	c.bootAll()
	c.order("n3", machine.Command{Verb: machine.VerbTakeover, App: "web"}, "ok")
	crashOn := func(n string) {
		c.node(n).crash("web", false)
		c.run(time.Second)
	}
	for i := 0; i < 20 && !slices.Contains(c.hosts("web"), "n1"); i++ {
		crashOn("n3")
	}
	crashing := func() trouble.List {
		return explain.Troubles(c.node("n2").document()).Of(trouble.Crashing, trouble.CrashesRecur)
	}
	if a := c.node("n2").document().FindApp("web"); a.Node != "n1@h" || a.Restarts < 2 || len(crashing()) > 0 {
		t.Errorf("web is on %s after %d restarts, with the troubles %q", a.Node, a.Restarts, crashing().Sentences())
	}
	crashOn("n1")
	if len(crashing()) == 0 {
		t.Error("web has crashed on its new node too, but is not crashing")
	}
}
