package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Difference is a difference between two configurations that must agree.
type Difference struct {
	App  policy.App // "": not about a single app
	What string     // list, order, equals, timeout, takeover, on_crash_loop, start_type, start_phases, rules, voters, address of NODE
	A, B string     // the two values
}

func (d Difference) subject() string {
	if d.App == "" {
		return d.What
	}
	return string(d.App) + ": " + d.What
}

func (d Difference) String() string {
	return fmt.Sprintf("%s differs: %s and %s", d.subject(), d.A, d.B)
}

// Change returns text for a changed specification: from A to B.
func (d Difference) Change() string {
	return fmt.Sprintf("%s from %s to %s", d.subject(), d.A, d.B)
}

// Compare returns the differences on which nodes with these configurations would disagree:
// specifications, voters and ports.
func Compare(a, b *Config) []Difference {
	diffs := CompareSpecs(a.Specs, b.Specs)
	selfA, selfB := guessSelf(a, b), guessSelf(b, a)
	if va, vb := a.voterText(selfA), b.voterText(selfB); va != vb {
		diffs = append(diffs, Difference{What: "voters", A: va, B: vb})
	}
	return append(diffs, compareAddresses(a, b, selfA, selfB)...)
}

// guessSelf guesses the name of the node that uses a. A node is not in its own sync lists, so it is
// the only node that b has and a has not.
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
	return nodeText(voters)
}

func compareAddresses(a, b *Config, selfA, selfB node.Name) []Difference {
	mapA, errA := a.PortMap(selfA, nil)
	mapB, errB := b.PortMap(selfB, nil)
	if errA != nil || errB != nil {
		return nil // other checks report these errors
	}
	var diffs []Difference
	for _, x := range mapA {
		i, found := slices.BinarySearchFunc(mapB, x.Node, func(y Address, n node.Name) int { return strings.Compare(string(y.Node), string(n)) })
		if !found || x == mapB[i] {
			continue
		}
		y := mapB[i]
		diffs = append(diffs, Difference{
			What: "address of " + string(x.Node),
			A:    x.Client + " " + x.Cluster,
			B:    y.Client + " " + y.Cluster,
		})
	}
	return diffs
}

// CompareSpecs returns the differences between two lists of specifications. Both must be sorted by
// app.
func CompareSpecs(a, b []policy.Spec) []Difference {
	var diffs []Difference
	if len(a) > 0 && len(b) > 0 && a[0].Rules != b[0].Rules { // all specs of a configuration have the same rules
		diffs = append(diffs, Difference{What: "rules", A: string(a[0].Rules), B: string(b[0].Rules)})
	}
	for len(a) > 0 || len(b) > 0 {
		switch {
		case len(b) == 0 || len(a) > 0 && a[0].App < b[0].App:
			diffs = append(diffs, Difference{App: a[0].App, What: "list", A: groupText(a[0].Groups), B: "not distributed"})
			a = a[1:]
		case len(a) == 0 || b[0].App < a[0].App:
			diffs = append(diffs, Difference{App: b[0].App, What: "list", A: "not distributed", B: groupText(b[0].Groups)})
			b = b[1:]
		default:
			diffs = append(diffs, compareSpec(a[0], b[0])...)
			a, b = a[1:], b[1:]
		}
	}
	return diffs
}

func compareSpec(a, b policy.Spec) []Difference {
	var diffs []Difference
	differ := func(what, x, y string) {
		if x != y {
			diffs = append(diffs, Difference{a.App, what, x, y})
		}
	}
	differ(listDifference(a, b), groupText(sortedGroups(a.Groups)), groupText(sortedGroups(b.Groups)))
	differ("timeout", a.Timeout.String(), b.Timeout.String())
	differ("takeover", string(a.Takeover), string(b.Takeover))
	// If both values are the defaults of their rules, only the rules differ.
	ours, theirs := defaultsOf(a.Rules), defaultsOf(b.Rules)
	if a.OnCrashLoop != ours.onCrashLoop || b.OnCrashLoop != theirs.onCrashLoop {
		differ("on_crash_loop", string(a.OnCrashLoop), string(b.OnCrashLoop))
	}
	if a.FullStart != ours.fullStart || b.FullStart != theirs.fullStart {
		differ("start_type", startTypeText(a.FullStart), startTypeText(b.FullStart))
	}
	differ("start_phases", phaseText(a.StartPhases), phaseText(b.StartPhases))
	return diffs
}

// listDifference says how two lists differ: other nodes, other groups, or another order.
func listDifference(a, b policy.Spec) string {
	x, y := a.Nodes(), b.Nodes()
	switch {
	case !slices.Equal(sortedSet(x), sortedSet(y)):
		return "list"
	case !slices.Equal(groupSizes(a), groupSizes(b)):
		return "equals"
	}
	return "order"
}

func groupSizes(s policy.Spec) []int {
	var sizes []int
	for _, g := range s.Groups {
		sizes = append(sizes, len(g))
	}
	return sizes
}

func sortedGroups(groups [][]node.Name) [][]node.Name {
	var out [][]node.Name
	for _, g := range groups {
		out = append(out, slices.Sorted(slices.Values(g)))
	}
	return out
}

// groupText returns the list in Erlang syntax.
func groupText(groups [][]node.Name) string {
	var parts []string
	for _, g := range groups {
		text := joinNodes(g)
		if len(g) > 1 {
			text = "{" + text + "}"
		}
		parts = append(parts, text)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

func nodeText(names []node.Name) string { return "[" + joinNodes(names) + "]" }

func joinNodes(names []node.Name) string {
	var parts []string
	for _, n := range names {
		parts = append(parts, string(n))
	}
	return strings.Join(parts, ", ")
}

func startTypeText(full bool) string {
	if full {
		return startFull
	}
	return startOTP
}

func phaseText(phases []policy.Phase) string {
	var parts []string
	for _, p := range phases {
		text := p.String()
		if p.Args != "" {
			text += " " + p.Args
		}
		parts = append(parts, text)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}
