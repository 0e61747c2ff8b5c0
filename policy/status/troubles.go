package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
)

// What is wrong? Only the files troubles*.go decide that. The views list the result.

// Troubles returns all that is wrong with the cluster, the worst first.
func (d *Document) Troubles() trouble.List {
	shown := *d
	if len(d.Singletons) > 0 {
		shown.Apps = slices.Clone(d.Apps)
		shown.ShowSingletons()
	}
	all := shown.clusterTroubles()
	for i := range shown.Apps {
		all = append(all, shown.appTroubles(&shown.Apps[i])...)
	}
	return all.WorstFirst()
}

func (d *Document) clusterTroubles() trouble.List {
	f := finder{Document: d}
	f.quorum()
	f.replicas()
	f.machines()
	f.remarks(func(r Remark) bool { return d.FindApp(r.App) == nil })
	f.waits()
	f.orders()
	f.files()
	f.absentNodes()
	f.leases()
	f.versions()
	f.logins()
	f.openServer()
	return f.found
}

func (d *Document) appTroubles(a *App) trouble.List {
	f := finder{Document: d}
	f.outage(a)
	f.remarks(func(r Remark) bool { return r.App == a.Name })
	f.checks(a)
	f.crashes(a)
	f.runs(a)
	f.localCopies(a)
	f.ended(a)
	f.differences(a)
	f.settings(a)
	f.rehearsals(a)
	f.copies(a)
	f.unableStandbys(a)
	f.noFailover(a)
	return f.found
}

// troublesAround returns the part of Troubles that concerns an app. Its own come first.
func (d *Document) troublesAround(a *App) trouble.List {
	all := append(d.clusterTroubles(), d.appTroubles(a)...)
	for _, name := range a.partners() {
		if partner := d.FindApp(name); partner != nil && name != a.Name {
			all = append(all, d.appTroubles(partner)...)
		}
	}
	return all.Where(a.isConcernedBy).WorstFirst().First(a.has)
}

func (a *App) has(t trouble.Trouble) bool { return t.App == a.Name }

// partners returns the app's group, or the app that a job follows.
func (a *App) partners() []policy.App {
	if a.Follows != "" {
		return []policy.App{a.Follows}
	}
	return a.Together
}

// isConcernedBy reports whether a trouble is about the app or its partners, about one of its nodes, or about the whole cluster.
func (a *App) isConcernedBy(t trouble.Trouble) bool {
	switch {
	case t.App != "":
		return a.has(t) || slices.Contains(a.partners(), t.App)
	case t.Node != "":
		return t.Node == a.Node || a.rank(t.Node) >= 0 || a.Local() && slices.Contains(a.StartedOn, t.Node)
	}
	return true
}

// finder collects troubles. Each condition is one of its methods.
type finder struct {
	*Document
	found trouble.List
}

// add takes the level from the table. Without an advice, the trouble names the command that tells more.
func (f *finder) add(t trouble.Trouble) {
	row := t.Kind.Row()
	t.Kind, t.Level = row.Kind, row.Level
	t.Text = OneLine(t.Text)
	t.Advice = cmp.Or(OneLine(t.Advice), toLearnMore(t.App))
	f.found = append(f.found, t)
}

func (f *finder) addForEach(nodes []node.Name, t trouble.Trouble) {
	for _, n := range nodes {
		t.Node = n
		f.add(t)
	}
}

func toLearnMore(app policy.App) string {
	if app == "" {
		return "If this lasts, see the log of the node"
	}
	return "See: regent why " + string(app)
}

// remarks adds what the nodes have noticed on their own machines.
func (f *finder) remarks(fits func(Remark) bool) {
	for _, n := range f.Nodes {
		for _, r := range n.Remarks {
			if r.isHistory() || !fits(r) {
				continue
			}
			same := func(o Remark) bool { return o.App == r.App && o.Text == r.Text }
			alike := f.NodesWhere(func(o Node) bool { return slices.ContainsFunc(o.Remarks, same) })
			cause, advice, _ := strings.Cut(OneLine(r.Text), ". ")
			t := trouble.Trouble{Kind: trouble.Kind(r.Kind), App: r.App, Node: n.Name, Advice: advice, Diagnosis: cause}
			t.Text = fmt.Sprintf("%s on %s: %s", r.subject(), Join(alike, ", "), cause)
			if r.App != "" {
				t.Diagnosis = fmt.Sprintf("app %s: %s", r.App, cause)
			}
			f.add(t)
		}
	}
}

// linesOf returns sentences for a place that names the app, and explains it too.
func (a *App) linesOf(troubles trouble.List) (lines []string) {
	for _, t := range troubles.Distinct() {
		switch {
		case !a.has(t):
			lines = append(lines, t.Sentence())
		case t.Advice == toLearnMore(a.Name):
			lines = append(lines, t.Brief())
		default:
			lines = append(lines, t.Brief()+". "+t.Advice)
		}
	}
	return lines
}
