package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Which troubles do the members of a group have in common? Each member keeps its Trouble, so that a script finds it by any
// name. But they all get one sentence, which a view shows once.

// sameness is equal for the troubles that are one trouble of a group.
type sameness struct {
	head    policy.App
	trouble trouble.Trouble // without the app's name
	failure string          // the app's own error, which the sentence of an outage leaves out
}

func samenessOf(a *status.App, t trouble.Trouble) sameness {
	s := sameness{head: cmp.Or(a.Follows, a.Group()[0]), trouble: trouble.Trouble{Kind: t.Kind, Node: t.Node}}
	if t.Kind == trouble.StandbyFull { // each member needs another amount, on what is almost always one disk
		return s
	}
	s.trouble.Text = strings.TrimPrefix(t.Text, string(a.Name))
	if t.Advice != toLearnMore(a.Name) {
		s.trouble.Advice = t.Advice
	}
	if t.Kind == trouble.AppDown {
		s.failure = a.Error
	}
	return s
}

// shareInGroups gives the common troubles of a group one sentence. They stand together, in start order.
func shareInGroups(d *status.Document, troubles trouble.List) trouble.List {
	var sets []trouble.List
	index := map[sameness]int{}
	for _, t := range troubles {
		a := d.FindApp(t.App)
		if a == nil || !strings.HasPrefix(t.Text, string(t.App)) {
			sets = append(sets, trouble.List{t})
			continue
		}
		same := samenessOf(a, t)
		if _, seen := index[same]; !seen {
			index[same] = len(sets)
			sets = append(sets, nil)
		}
		sets[index[same]] = append(sets[index[same]], t)
	}
	shared := trouble.List{}
	for _, set := range sets {
		shared = append(shared, withOneSentence(d, set)...)
	}
	return shared
}

func withOneSentence(d *status.Document, set trouble.List) trouble.List {
	slices.SortStableFunc(set, func(x, y trouble.Trouble) int {
		return cmp.Compare(placeInGroup(d.FindApp(x.App)), placeInGroup(d.FindApp(y.App)))
	})
	var names []policy.App
	for _, t := range set {
		names = append(names, t.App)
	}
	names = slices.Compact(names)
	if len(names) == 1 {
		return set
	}
	first := set[0]
	members := status.ListOf(names)
	rest := strings.TrimPrefix(first.Text, string(first.App))
	text := members + rest
	if !strings.HasPrefix(rest, ":") { // a verb in the singular follows
		text = fmt.Sprintf("%s (with %s)%s", first.App, status.ListOf(names[1:]), rest)
	}
	diagnosis := strings.Replace(first.Diagnosis, "app "+string(first.App)+":", "app "+members+":", 1)
	for i := range set {
		set[i].Members = members
		set[i].Text = text
		set[i].Advice = first.Advice
		set[i].Diagnosis = diagnosis
		set[i].Steps = first.Steps
	}
	return set
}

// adviseOnOneOff adds to the troubles of a member that has exited with 0, and so has taken down those that need it.
func (f *finder) adviseOnOneOff(a *status.App) {
	needsIt := func(name policy.App) bool {
		b := f.FindApp(name)
		return b != nil && slices.Contains(b.Needs, a.Name)
	}
	i := slices.IndexFunc(a.Together, needsIt)
	if e := a.LastExit; i < 0 || e == nil || e.Status != 0 || e.Cause.Kind != status.ExitStatus {
		return
	}
	advice := fmt.Sprintf(". If %s should run once before %s, it can't be a member. Put it into the command of %[2]s, as in sh -c '%[1]s && exec %[2]s', or into ExecStartPre= of its unit", a.Name, a.Together[i])
	for j := range f.found {
		if t := &f.found[j]; slices.Contains([]trouble.Kind{trouble.Ended, trouble.AppDown, trouble.Crashing}, t.Kind) {
			t.Advice += advice
		}
	}
}

// placeInGroup puts a job after the apps that it follows.
func placeInGroup(a *status.App) int {
	const afterAll = 1 << 30
	if a.Follows != "" {
		return afterAll
	}
	return slices.Index(a.Together, a.Name)
}

// Note is a remark about an app, for a list of several apps.
type Note struct {
	App  *status.App
	Text string
}

// NoteLines puts the name of the app before each note. The members of a group that have the same note share a line.
func NoteLines(notes []Note) (lines []string) {
	type groupNote struct {
		head policy.App
		text string
	}
	var order []groupNote
	names := map[groupNote][]policy.App{}
	for _, n := range notes {
		same := groupNote{cmp.Or(n.App.Follows, n.App.Group()[0]), n.Text}
		if names[same] == nil {
			order = append(order, same)
		}
		names[same] = append(names[same], n.App.Name)
	}
	for _, n := range order {
		lines = append(lines, status.ListOf(names[n])+": "+n.text)
	}
	return lines
}
