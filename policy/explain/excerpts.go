package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// The status has no output of an app, because every role reads it. This file says which excerpts of the app's log explain
// the status. manager/remote fetches them, for a person who may read that log.

// WantedExcerpt names an excerpt in the log of one node.
type WantedExcerpt struct {
	App  policy.App
	Node node.Name
	Kind policy.ExcerptKind

	Since, Until time.Time // zero: no limit. Only the run of a job has both
}

// Covers reports whether a line is from the wanted time.
func (w WantedExcerpt) Covers(l policy.Line) bool {
	return !l.Time.Before(w.Since) && (w.Until.IsZero() || !l.Time.After(w.Until))
}

func excerptsOf(a *status.App, n node.Name, kinds ...policy.ExcerptKind) (wanted []WantedExcerpt) {
	if n == "" || a.Singleton { // no node has the output of "regent run"
		return nil
	}
	for _, kind := range kinds {
		wanted = append(wanted, WantedExcerpt{App: a.Name, Node: n, Kind: kind})
	}
	return wanted
}

var (
	ofExit    = []policy.ExcerptKind{policy.ExcerptExit, policy.ExcerptExitCheck, policy.ExcerptCleanup}
	ofAttempt = append(slices.Clip(ofExit), policy.ExcerptCheck, policy.ExcerptAnnounce)
)

// ExcerptsOfFailures returns what explains the present failures of an app.
func ExcerptsOfFailures(a *status.App) (wanted []WantedExcerpt) {
	add := func(applies bool, n node.Name, kinds ...policy.ExcerptKind) {
		if applies {
			wanted = append(wanted, excerptsOf(a, n, kinds...)...)
		}
	}
	if a.LastExit != nil {
		isDown := a.State != status.AppRunning && a.ShouldRun()
		add(isDown || a.Error != "" || a.Restarts > 0 || a.CrashesRecur, a.LastExit.Node, ofExit...)
	}
	for _, n := range instanceNodes(a) {
		add(a.Check != "", n, policy.ExcerptCheck)
		add(a.Ineligible != "", n, policy.ExcerptEligible)
		add(a.AnnounceError != "", n, policy.ExcerptAnnounce)
		add(a.Local() && a.Error != "", n, policy.ExcerptCleanup)
	}
	for _, n := range a.DownOn {
		add(true, n, ofExit...)
	}
	for _, c := range a.Candidates {
		add(c.Standing == status.StandingFailed && c.Fault != fault.Untried, c.Node, ofExit...)
		add(c.Standing == status.StandingCleanup, c.Node, policy.ExcerptCleanup)
		add(c.Standing == status.StandingIneligible, c.Node, policy.ExcerptEligible)
		add(c.Rehearsal.Failed() && !c.Rehearsal.Closed, c.Node, ofAttempt...)
	}
	return append(wanted, excerptsOfRun(a)...)
}

// instanceNodes returns the nodes that run the app, or start it.
func instanceNodes(a *status.App) []node.Name {
	if a.Local() {
		return a.StartedOn
	}
	return []node.Name{a.Node}
}

func excerptsOfRun(a *status.App) []WantedExcerpt {
	r := cmp.Or(a.Job, &status.Job{}).Trouble
	if r.Outcome != job.Failed && r.Outcome != job.Interrupted {
		return nil
	}
	lines := excerptsOf(a, r.Node, policy.ExcerptExit)
	for i := range lines {
		lines[i].Since, lines[i].Until = r.Began.UTC(), r.Ended.UTC().Add(time.Millisecond) // a policy.Time is rounded down
	}
	return append(lines, excerptsOf(a, r.Node, policy.ExcerptCleanup)...)
}

// ExcerptsOfWhy adds the last exit, however old it is, and what the app says about itself.
func ExcerptsOfWhy(a *status.App) []WantedExcerpt {
	wanted := ExcerptsOfFailures(a)
	if a.LastExit != nil {
		wanted = append(wanted, excerptsOf(a, a.LastExit.Node, ofExit...)...)
	}
	for _, n := range instanceNodes(a) {
		wanted = append(wanted, excerptsOf(a, n, policy.ExcerptStatus)...)
	}
	return wanted
}

// ExcerptsOfCommand adds the failures since a command began. The status may not have them yet, or no longer.
func ExcerptsOfCommand(a *status.App, began time.Time) []WantedExcerpt {
	var recent []WantedExcerpt
	for _, n := range slices.Concat(slices.Concat(a.Nodes...), a.StartedOn) {
		recent = append(recent, excerptsOf(a, n, ofAttempt...)...)
		recent = append(recent, excerptsOf(a, n, policy.ExcerptEligible)...)
	}
	for i := range recent {
		recent[i].Since = began
	}
	return append(ExcerptsOfFailures(a), recent...)
}

// Excerpt is a little output of an app. Nodes that have the same text share one.
type Excerpt struct {
	App   policy.App         `json:"app"`
	Nodes []node.Name        `json:"nodes"`
	Kind  policy.ExcerptKind `json:"kind"`
	Text  string             `json:"text"`
}

// Excerpts is a list without repetitions.
type Excerpts []Excerpt

// With adds the text that a node has sent.
func (all Excerpts) With(w WantedExcerpt, text string) Excerpts {
	if w.Kind == policy.ExcerptExitCheck {
		w.Kind = policy.ExcerptCheck
	}
	i := slices.IndexFunc(all, func(e Excerpt) bool { return e.App == w.App && e.Kind == w.Kind && e.Text == text })
	switch {
	case text == "":
	case i < 0:
		all = append(all, Excerpt{App: w.App, Nodes: []node.Name{w.Node}, Kind: w.Kind, Text: text})
	case !slices.Contains(all[i].Nodes, w.Node):
		all[i].Nodes = append(all[i].Nodes, w.Node)
		slices.Sort(all[i].Nodes)
	}
	return all
}

var excerptWords = map[policy.ExcerptKind]string{
	policy.ExcerptExit:     ", last lines",
	policy.ExcerptCheck:    ", last lines of its check",
	policy.ExcerptEligible: ", last lines of the check eligible",
	policy.ExcerptAnnounce: ", last lines of announce",
	policy.ExcerptCleanup:  ", last lines of its cleanup",
	policy.ExcerptStatus:   " says",
}

// Lines returns one line for each excerpt.
func (all Excerpts) Lines() (lines []string) {
	for _, e := range all {
		lines = append(lines, status.OneLine(fmt.Sprintf("%s on %s%s: %s", e.App, status.Join(e.Nodes, ", "), excerptWords[e.Kind], strings.TrimSpace(e.Text))))
	}
	return lines
}
