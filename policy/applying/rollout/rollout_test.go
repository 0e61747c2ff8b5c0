package rollout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// scene has three nodes that run db on a@h. The unit web.service runs on a@h and b@h, without regent.
type scene struct {
	used, files [3]string
	doc         status.Document
}

const (
	list    = ", nodes: [a@h, b@h, c@h]}\n"
	onlyDB  = "distributed:\n- {app: db" + list + "apps:\n  db: {command: [db]}\n"
	withWeb = "distributed:\n- {app: db" + list + "- {app: web" + list + "apps:\n  db: {command: [db]}\n  web: {unit: web.service, floating_ip: 10.0.0.9/24}\n"
)

var abc = []node.Name{"a@h", "b@h", "c@h"}

func newScene() *scene {
	s := &scene{used: [3]string{onlyDB, onlyDB, onlyDB}, files: [3]string{withWeb, withWeb, withWeb}}
	s.doc.Apps = []status.App{{Name: "db", State: status.AppRunning, Node: "a@h", Epoch: 1, Wanted: true, StartedOn: abc, Nodes: [][]node.Name{abc[:1], abc[1:2], abc[2:]}}}
	for _, n := range abc {
		s.doc.Nodes = append(s.doc.Nodes, status.Node{Name: n, State: status.NodeUp})
	}
	return s
}

func (s *scene) nodes(t *testing.T) (nodes []Node) {
	load := func(text string) *config.Config {
		c, err := config.LoadWithParams(func(string) ([]byte, error) { return []byte(text), nil }, []string{"c.yaml"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for i, name := range abc {
		used, files := load(s.used[i]), load(s.files[i])
		r := config.PlanReload(config.Running{Config: used, Specs: used.Specs, Check: func(config.App) error { return nil }}, files)
		n := Node{Survey: r.Survey(used, files, func(policy.App) bool { return false }), Name: name, Changes: r.Changes, InUse: used.OwnSettings()}
		n.ClusterSpecs, n.Hashes = used.Specs, files.OwnSettings()
		if i < 2 && n.defines("web") && !used.TakesUnit(name, "web.service") {
			n.Running = []config.RunningUnit{{App: "web", Unit: "web.service", Stops: r.Config.TakesUnit(name, "web.service")}}
		}
		if s.doc.Nodes[i].State.Alive() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func TestDecide(t *testing.T) {
	type edits = []func(*scene)
	on := func(i int, old, new string) func(*scene) {
		return func(s *scene) { s.files[i] = strings.Replace(s.files[i], old, new, 1) }
	}
	all := func(old, new string) func(*scene) {
		return func(s *scene) { on(0, old, new)(s); on(1, old, new)(s); on(2, old, new)(s) }
	}
	stopDB := func(reason string) func(*scene) {
		return func(s *scene) {
			s.doc.Apps[0] = status.App{Name: "db", State: status.AppStopped, Epoch: 1, Order: &policy.Order{Verb: policy.OrderStop, Reason: reason}}
		}
	}
	reloaded, cDown, noWeb := func(s *scene) { s.used = s.files }, func(s *scene) { s.doc.Nodes[2].State = status.NodeDown }, all(withWeb, onlyDB)
	bMissed := func(s *scene) { s.doc.Files = []status.FileProblem{{Kind: status.MissedApply, Nodes: abc[1:2]}} }
	const refused, adopt = "refused", "c@h b@h a@h +web"
	for name, c := range map[string]struct {
		edits       edits
		steps, says string
	}{
		"a unit becomes an app":     {nil, adopt, "stop web.service on a@h, b@h"},
		"interrupted":               {edits{reloaded}, "+web", "start web on a@h"},
		"interrupted after a stop":  {edits{noWeb, stopDB(reasonResume)}, "+db", ""},
		"stopped by an operator":    {edits{stopDB("")}, adopt, "regent start db"},
		"needs a stopped app":       {edits{stopDB(""), all("unit:", "after: [db], unit:")}, refused, "it needs db"},
		"joins a stopped app":       {edits{stopDB(""), all("unit:", "with: [db], unit:")}, refused, "db was stopped"},
		"joins a running app":       {edits{all("unit:", "with: [db], unit:")}, "-db c@h b@h a@h +db", "start db, web"},
		"a job follows":             {edits{all(withWeb, onlyDB+"  dump: {command: [dump], schedule: '0 3 * * *', with: [db]}\n")}, "a@h b@h c@h +dump", "[add dump, with the nodes [a@h, b@h, c@h] start dump on the node of db]"},
		"typo in a value":           {edits{on(0, "0.9", "0.8")}, refused, "a@h differ from those of b@h, c@h in apps.web.floating_ip"},
		"typo that was reloaded":    {edits{on(1, "0.9", "0.8"), reloaded}, refused, "apps.web.floating_ip"},
		"data in one file":          {edits{on(1, "unit:", "data: /srv/web, unit:"), reloaded}, refused, "apps.web.data"},
		"typo in a list":            {edits{on(1, "c@h", "cc@h")}, refused, "cc@h"},
		"typo in the lease":         {edits{on(1, "apps:", "lease: 50s\napps:")}, refused, "in lease"},
		"file not copied":           {edits{on(2, withWeb, onlyDB)}, refused, "c@h differ"},
		"app missing in one file":   {edits{on(2, "  web:", "#")}, refused, "c@h lack apps.web"},
		"an old difference":         {edits{noWeb, on(1, "[db]", "[db, b]"), reloaded}, "", "already use"},
		"has missed an apply":       {edits{noWeb, on(1, "[db]", "[old]"), reloaded, bMissed}, "", "b@h have settings that an earlier apply has replaced. " + missed.Hint},
		"catches up":                {edits{noWeb, on(1, "[db]", "[old]"), reloaded, on(1, "[old]", "[db]"), bMissed}, "b@h", "[] []"},
		"down, and may run a unit":  {edits{cDown}, refused, "may run on c@h"},
		"down":                      {edits{cDown, noWeb, all("[db]", "[db2]")}, "a@h b@h", "c@h does not answer"},
		"needs a longer lease":      {edits{all("unit:", "cleanup: [x], unit:")}, "a@h b@h c@h", "keeps running on a@h, b@h"},
		"forgotten list":            {edits{all("- {app: web", "#"), all(", floating_ip: 10.0.0.9/24", "")}, refused, "each node would run an instance"},
		"on each node":              {edits{all(withWeb, onlyDB+"  log: {command: [log], nodes: each}\n")}, "a@h b@h c@h +log", "start log on a@h, b@h, c@h"},
		"removed":                   {edits{all("- {app: db", "#"), all("  db:", "#")}, "-db " + adopt, "stop db"},
		"removed only from apps":    {edits{all("  db:", "#")}, refused, "no longer in apps"},
		"removed only from lists":   {edits{all("- {app: db", "#")}, refused, "give it no list of nodes"},
		"the last app is removed":   {edits{all(withWeb, "apps: {}")}, "-db a@h b@h c@h", "keeps the list of db"},
		"another order":             {edits{noWeb, all("a@h, b@h", "b@h, a@h")}, "a@h b@h c@h", "regent takeover db --to b@h"},
		"the owner leaves the list": {edits{noWeb, all("a@h, b@h", "b@h")}, "a@h b@h c@h db>b@h", ""},
		"the unit changes machines": {edits{all("web"+list, "web, nodes: [c@h, a@h, b@h]}\n")}, "c@h a@h b@h +web", "copies no data"},
		"a copy outside the list":   {edits{all("web"+list, "web, nodes: [a@h, c@h]}\n")}, refused, "runs on b@h, which is not"},
		"equal nodes":               {edits{all("web"+list, "web, nodes: [[a@h, b@h, c@h]]}\n")}, refused, "without its data"},
		"down, and may hold the IP": {edits{cDown, all("unit: web.service", "command: [web]")}, "a@h b@h", "may run on c@h"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			for _, edit := range c.edits {
				edit(s)
			}
			plan, refusals := Decide(&s.doc, s.nodes(t))
			steps, says := stepsOf(plan), fmt.Sprint(plan.Effects, plan.Notes, refusals)
			if refusals != nil {
				steps += refused
			}
			if steps != c.steps || !strings.Contains(says, c.says) {
				t.Errorf("got %q and %s\nwant %q and %q", steps, says, c.steps, c.says)
			}
		})
	}
}

func stepsOf(p Plan) string {
	var steps []string
	for _, s := range p.Stop {
		steps = append(steps, "-"+string(s.App))
	}
	for _, n := range p.Reload {
		steps = append(steps, string(n))
	}
	for _, s := range p.Start {
		steps = append(steps, "+"+string(s.App))
	}
	for _, m := range p.Move {
		steps = append(steps, fmt.Sprintf("%s>%s", m.App, m.To))
	}
	return strings.Join(steps, " ")
}

func TestRescueStartsAUnitOnlyWhereItHasStopped(t *testing.T) {
	s := newScene()
	plan, _ := Decide(&s.doc, s.nodes(t))
	for i, want := range []bool{true, false} {
		s := newScene()
		s.used[i] = withWeb
		if got := slices.ContainsFunc(plan.Rescue(s.nodes(t)), func(s Start) bool { return s.App == "web" }); got != want {
			t.Errorf("after the reload of %s, web starts: %t", abc[i], got)
		}
	}
}
