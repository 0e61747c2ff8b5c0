package explain

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// What is wrong? Only the files troubles*.go decide that. The views list the result.

// Troubles returns all that is wrong with the cluster, the worst first.
func Troubles(d *status.Document) trouble.List {
	shown := *d
	if len(d.Singletons) > 0 {
		shown.Apps = slices.Clone(d.Apps)
		shown.ShowSingletons()
	}
	return append(clusterTroubles(&shown), troublesOfApps(&shown)...).WorstFirst()
}

func troublesOfApps(d *status.Document) (all trouble.List) {
	for i := range d.Apps {
		all = append(all, appTroubles(d, &d.Apps[i])...)
	}
	return shareInGroups(d, all)
}

func clusterTroubles(d *status.Document) trouble.List {
	f := finder{Document: d}
	f.quorum()
	f.replicas()
	f.fragileQuorum()
	f.machines()
	f.remarks(func(r status.Remark) bool { return d.FindApp(r.App) == nil })
	f.waits()
	f.orders()
	f.files()
	f.absentNodes()
	f.leases()
	f.versions()
	f.monitoring()
	f.logins()
	f.openServer()
	return f.found
}

func appTroubles(d *status.Document, a *status.App) trouble.List {
	f := finder{Document: d}
	f.outage(a)
	f.remarks(func(r status.Remark) bool { return r.App == a.Name })
	f.escapedWork(a)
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
	f.adviseOnOneOff(a)
	return f.found
}

// troublesAround returns the part of Troubles that concerns an app. Its own come first.
func troublesAround(d *status.Document, a *status.App) trouble.List {
	all := append(clusterTroubles(d), appTroubles(d, a)...)
	for _, name := range partnersOf(a) {
		if partner := d.FindApp(name); partner != nil && name != a.Name {
			all = append(all, appTroubles(d, partner)...)
		}
	}
	all = shareInGroups(d, all).Where(func(t trouble.Trouble) bool { return isConcernedBy(a, t) })
	return all.WorstFirst().First(func(t trouble.Trouble) bool { return hasTrouble(a, t) })
}

func hasTrouble(a *status.App, t trouble.Trouble) bool { return t.App == a.Name }

// partnersOf returns the app's group, or the app that a job follows.
func partnersOf(a *status.App) []policy.App {
	if a.Follows != "" {
		return []policy.App{a.Follows}
	}
	return a.Together
}

// isConcernedBy reports whether a trouble is about the app or its partners, about one of its nodes, or about the whole cluster.
func isConcernedBy(a *status.App, t trouble.Trouble) bool {
	switch {
	case t.App != "":
		return hasTrouble(a, t) || slices.Contains(partnersOf(a), t.App)
	case t.Node != "":
		return t.Node == a.Node || a.Rank(t.Node) >= 0 || a.Local() && slices.Contains(a.StartedOn, t.Node)
	}
	return true
}

// finder collects troubles. Each condition is one of its methods.
type finder struct {
	*status.Document
	found trouble.List
}

// add takes the level from the table. Without an advice, the trouble names the command that tells more.
func (f *finder) add(t trouble.Trouble) {
	row := t.Kind.Row()
	t.Kind, t.Level = row.Kind, row.Level
	t.Text = status.OneLine(t.Text)
	t.Advice = cmp.Or(status.OneLine(t.Advice), toLearnMore(t.App))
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
func (f *finder) remarks(fits func(status.Remark) bool) {
	for _, n := range f.Nodes {
		for _, r := range n.Remarks {
			if isHistory(r) || !fits(r) {
				continue
			}
			same := func(o status.Remark) bool { return o.App == r.App && o.Text == r.Text }
			alike := f.NodesWhere(func(o status.Node) bool { return slices.ContainsFunc(o.Remarks, same) })
			t := r.Trouble()
			cause := stakeOf(f.Document, n.Name, r) + status.OneLine(t.Text)
			t.Node = n.Name
			t.Diagnosis = cause
			t.Text = fmt.Sprintf("%s on %s: %s", subjectOf(r), status.Join(alike, ", "), cause)
			if r.App != "" {
				t.Diagnosis = fmt.Sprintf("app %s: %s", r.App, cause)
			}
			f.add(t)
		}
	}
}

// linesOf returns sentences for a place that names the app, and explains it too.
func linesOf(a *status.App, troubles trouble.List) (lines []string) {
	for _, t := range troubles.Distinct() {
		isAboutMember := func(name policy.App) bool { return t.Members != "" && t.Advice == toLearnMore(name) }
		switch {
		case !hasTrouble(a, t):
			lines = append(lines, t.Sentence())
		case t.Advice == toLearnMore(a.Name), slices.ContainsFunc(a.Together, isAboutMember):
			lines = append(lines, t.Brief())
		default:
			lines = append(lines, t.Brief()+". "+t.Advice)
		}
	}
	return lines
}
