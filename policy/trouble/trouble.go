// Package trouble (not for users) declares what can be wrong with a cluster. A node reports what it notices on its own
// machine as a Trouble. explain.Troubles adds what follows from the status, and each view only lists them.
//
// A new kind needs its row in kinds.go, its condition in policy/explain/troubles*.go, and an example in
// tests/kit/troubled.
package trouble

import (
	"cmp"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Level says how bad a trouble is.
type Level string

// The levels.
const (
	Down     Level = "down"     // an app does not serve its clients; the check exits with 2
	Degraded Level = "degraded" // the cluster needs attention; the check exits with 1
	Notice   Level = "notice"   // it may be intended, or end by itself; the check exits with 0
)

// Levels has the worst level first.
var Levels = []Level{Down, Degraded, Notice}

// Trouble is one thing that is wrong now. If a sentence names several nodes, or several members of a group, each of them has a
// Trouble with that sentence.
type Trouble struct {
	Kind   Kind       `json:"kind"`
	Level  Level      `json:"level"`
	App    policy.App `json:"app,omitempty"`
	Node   node.Name  `json:"node,omitempty"`
	Text   string     `json:"text"`   // what is wrong; it names the app and the node
	Advice string     `json:"advice"` // the way out

	// Diagnosis and Steps are optional. They replace Text and Advice in "regent doctor", which has more room.
	Diagnosis string `json:"-"`
	Steps     string `json:"-"`

	Members string `json:"-"` // such as "db, git", if Text names several members of a group

	Implied bool `json:"-"` // another trouble of the list says it too, so a view with little room leaves it out
}

// Quoting returns a trouble with the text of an error that another node has sent. Such a text has the way out after its
// first full stop. Code that writes the words itself sets Text and Advice instead.
func Quoting(kind Kind, text string) Trouble {
	cause, advice, _ := strings.Cut(OneLine(text), ". ")
	return Trouble{Kind: kind, Text: cause, Advice: advice}
}

// About returns the trouble as one of an app.
func (t Trouble) About(app policy.App) Trouble {
	t.App = app
	return t
}

// Sentence says what is wrong, and what to do. It is empty if nothing is wrong.
func (t Trouble) Sentence() string {
	if t.Text == "" || t.Advice == "" {
		return t.Text
	}
	return t.Text + ". " + t.Advice
}

// Subject names the app, or all members of its group that have this trouble.
func (t Trouble) Subject() string { return cmp.Or(t.Members, string(t.App)) }

// Brief returns Text for a place that names the subject already.
func (t Trouble) Brief() string { return strings.TrimPrefix(t.Text, t.Subject()+": ") }

// IsUrgent reports whether a view raises an alarm, and not only a warning.
func IsUrgent(t Trouble) bool { return t.Level == Down || t.Kind == NoQuorum }

// List is a list of troubles. Its methods don't change it.
type List []Trouble

// Where returns the troubles that fit. An empty result is [] in JSON.
func (l List) Where(fits func(Trouble) bool) List {
	found := List{}
	for _, t := range l {
		if fits(t) {
			found = append(found, t)
		}
	}
	return found
}

// Of returns the troubles of some kinds.
func (l List) Of(kinds ...Kind) List {
	return l.Where(func(t Trouble) bool { return slices.Contains(kinds, t.Kind) })
}

// At returns the troubles of some levels.
func (l List) At(levels ...Level) List {
	return l.Where(func(t Trouble) bool { return slices.Contains(levels, t.Level) })
}

// Distinct keeps the first of the troubles that share a sentence.
func (l List) Distinct() List {
	seen := map[string]bool{}
	return l.Where(func(t Trouble) bool {
		isNew := !seen[t.Sentence()]
		seen[t.Sentence()] = true
		return isNew
	})
}

// Essential is like Distinct, and also leaves out the implied troubles.
func (l List) Essential() List {
	return l.Where(func(t Trouble) bool { return !t.Implied }).Distinct()
}

// Sentences returns each sentence once.
func (l List) Sentences() (lines []string) {
	for _, t := range l.Distinct() {
		lines = append(lines, t.Sentence())
	}
	return lines
}

// Worst returns the worst level, or "" for an empty list.
func (l List) Worst() Level {
	for _, level := range Levels {
		if len(l.At(level)) > 0 {
			return level
		}
	}
	return ""
}

// First moves the troubles that fit to the front.
func (l List) First(fits func(Trouble) bool) List {
	others := l.Where(func(t Trouble) bool { return !fits(t) })
	return append(l.Where(fits), others...)
}

// WorstFirst sorts by level. A lost quorum comes before all, because it causes the rest.
func (l List) WorstFirst() List {
	byLevel := slices.Concat(l.At(Down), l.At(Degraded), l.At(Notice))
	return byLevel.First(func(t Trouble) bool { return t.Kind == NoQuorum })
}

// AllWell reports whether a view may say that all is well. An app that has ended forbids that, although it may have done its work.
func (l List) AllWell() bool {
	return len(l.At(Down, Degraded)) == 0 && len(l.Of(Ended, SingletonEnded)) == 0
}
