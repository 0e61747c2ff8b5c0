package config

// This file makes, prints and compares the specification: what all nodes must agree on.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Spec returns the specification of a distributed app.
func (c *Config) Spec(app policy.App) (*policy.Spec, bool) {
	s := policy.FindSpec(c.Specs, app)
	return s, s != nil
}

// Distribute makes the specification of an app from its definition and these nodes.
func (c *Config) Distribute(app policy.App, timeout policy.Timeout, groups [][]node.Name) policy.Spec {
	a, ok := c.App(app)
	if !ok {
		a = new(newApp(app, c.Rules))
	}
	return policy.Spec{
		App: app, Timeout: timeout, Groups: groups, Rules: c.Rules, Schedule: a.Schedule,
		Takeover: a.Takeover, Failback: a.Failback, OnCrashLoop: a.OnCrashLoop, FullStart: a.FullStart, StartPhases: c.Phases(app),
	}
}

// SpecsYAML returns the specification of a cluster as a configuration file.
func SpecsYAML(voters []node.Name, specs []policy.Spec) string {
	text := ""
	if len(voters) > 0 {
		text = line("servers", quoteList(voters))
	}
	if len(specs) > 0 {
		text = line("rules", string(specs[0].Rules)) + text
		text += line("distributed", distributed(&specs).print()) + line("apps", lines(specs, printSpecKeys))
	}
	return document(text)
}

func printSpecKeys(s policy.Spec) string {
	own := slices.DeleteFunc(slices.Clone(s.StartPhases), func(p policy.Phase) bool { return p.Of != "" })
	a := App{Takeover: s.Takeover, Failback: s.Failback, OnCrashLoop: s.OnCrashLoop, FullStart: s.FullStart, StartPhases: own, Schedule: s.Schedule}
	a.CrashLoopGiven = s.CrashLoopChanged()
	if i := slices.Index(s.Together, s.App); i > 0 {
		a.With = s.Together[i-1 : i]
	}
	text := printKeys(a.specKeys())
	if len(own) < len(s.StartPhases) {
		text += "\n# and start phases of its included applications"
	}
	return line(string(s.App), text)
}

// Difference is a difference between two configurations that must agree.
type Difference struct {
	App  policy.App // "": not about a single app
	What string     // a key, "list", "order", "equals", "voters" or "address of NODE"
	A, B string     // the two values
}

// Subject says what differs.
func (d Difference) Subject() string {
	if d.App == "" {
		return d.What
	}
	return string(d.App) + ": " + d.What
}

func (d Difference) String() string {
	return fmt.Sprintf("%s differs: %s and %s", d.Subject(), d.A, d.B)
}

// Change describes the difference as a change from A to B. The text goes into the history, which every
// viewer reads. So it leaves out the start phases, whose arguments may be secrets.
func (d Difference) Change() string {
	if d.What == "start_phases" {
		return d.Subject()
	}
	return fmt.Sprintf("%s from %s to %s", d.Subject(), d.A, d.B)
}

type differences []Difference

func (ds *differences) compare(app policy.App, what, a, b string) {
	if a != b {
		*ds = append(*ds, Difference{app, what, a, b})
	}
}

// Compare returns how the specifications, voters and addresses of two nodes differ.
func Compare(a, b *Config) []Difference {
	ds := differences(CompareSpecs(a.Specs, b.Specs))
	selfA, selfB := guessSelf(a, b), guessSelf(b, a)
	ds.compare("", "voters", a.voterText(selfA), b.voterText(selfB))
	mapA, _ := a.PortMap(selfA, nil) // the check of each single file reports these errors
	mapB, _ := b.PortMap(selfB, nil)
	for _, x := range mapA {
		if i, ok := slices.BinarySearchFunc(mapB, x, func(a, b Address) int { return cmp.Compare(a.Node, b.Node) }); ok {
			ds.compare("", "address of "+string(x.Node), x.Client+" "+x.Cluster, mapB[i].Client+" "+mapB[i].Cluster)
		}
	}
	return ds
}

// guessSelf guesses which node uses the first configuration. A node is not in its own sync lists, so the
// guess is the node that only the second configuration names.
func guessSelf(a, b *Config) node.Name {
	known := a.Nodes()
	only := slices.DeleteFunc(b.Nodes(), func(n node.Name) bool {
		_, found := slices.BinarySearch(known, n)
		return found
	})
	if len(only) != 1 {
		return ""
	}
	return only[0]
}

func (c *Config) voterText(self node.Name) string {
	voters, err := c.Voters(self)
	if err != nil {
		return "two"
	}
	return "[" + join(voters, plain) + "]"
}

// CompareSpecs returns the differences between two lists that are sorted by app.
func CompareSpecs(a, b []policy.Spec) []Difference {
	var ds differences
	if len(a) > 0 && len(b) > 0 { // all apps of a configuration have the same rules
		ds.compare("", "rules", string(a[0].Rules), string(b[0].Rules))
	}
	for len(a) > 0 || len(b) > 0 {
		switch {
		case len(b) == 0 || len(a) > 0 && a[0].App < b[0].App:
			ds.compare(a[0].App, "list", groupText(a[0]), "not distributed")
			a = a[1:]
		case len(a) == 0 || b[0].App < a[0].App:
			ds.compare(b[0].App, "list", "not distributed", groupText(b[0]))
			b = b[1:]
		default:
			ds.compareSpec(a[0], b[0])
			a, b = a[1:], b[1:]
		}
	}
	return ds
}

var startTypeText = words("full", "otp")

func (ds *differences) compareSpec(a, b policy.Spec) {
	ds.compare(a.App, listDifference(a.Groups, b.Groups), groupText(a), groupText(b))
	ds.compare(a.App, "timeout", a.Timeout.String(), b.Timeout.String())
	ds.compare(a.App, "takeover", string(a.Takeover), string(b.Takeover))
	ds.compare(a.App, "failback", a.Failback.String(), b.Failback.String())
	// Don't report values that differ only because the two rule sets have different defaults.
	defaultA, defaultB := newApp("", a.Rules), newApp("", b.Rules)
	if a.OnCrashLoop != defaultA.OnCrashLoop || b.OnCrashLoop != defaultB.OnCrashLoop {
		ds.compare(a.App, "on_crash_loop", string(a.OnCrashLoop), string(b.OnCrashLoop))
	}
	if a.FullStart != defaultA.FullStart || b.FullStart != defaultB.FullStart {
		ds.compare(a.App, "start_type", startTypeText(a.FullStart), startTypeText(b.FullStart))
	}
	ds.compare(a.App, "start_phases", phaseText(a.StartPhases), phaseText(b.StartPhases))
	ds.compare(a.App, "schedule", a.Schedule.String(), b.Schedule.String())
	ds.compare(a.App, "with", quoteList(a.Together), quoteList(b.Together))
}

// listDifference says how two lists differ: in their nodes, their groups of equals, or their order.
func listDifference(a, b [][]node.Name) string {
	switch {
	case !slices.Equal(union(a...), union(b...)):
		return "list"
	case !slices.EqualFunc(a, b, func(x, y []node.Name) bool { return len(x) == len(y) }):
		return "equals"
	}
	return "order"
}

func groupText(s policy.Spec) string { return strings.ReplaceAll(s.NodesTerm(), ",", ", ") }

func phaseText(phases []policy.Phase) string {
	return "[" + join(phases, func(p policy.Phase) string {
		if p.Args == "" {
			return p.String()
		}
		return p.String() + " " + p.Args
	}) + "]"
}
