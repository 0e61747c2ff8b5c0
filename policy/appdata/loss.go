package appdata

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// What does a start on an incomplete copy lose, and how often does the history say so? Once for a group and a failover.

// Parting is what a node knows about the end of a holder that it has given up.
type Parting struct {
	Holder node.Name   // the start may lack what this node has written; empty: none is given up
	Heard  policy.Time // its last sign of life; 0: it is up, or this node has never heard it
	Ended  bool        // its apps are proved to have ended by then. Otherwise it may have been only cut off
}

// Loss is the span of time whose writes to one directory a start leaves behind.
type Loss struct {
	App    policy.App
	Dir    string
	Holder node.Name
	Start  policy.Epoch // the holder's start, which tells two failovers from the same node apart
	From   policy.Time  // 0: the directory is no copy of the app's data
	To     policy.Time
	IsOpen bool // the app may have written after To, until the holder's lease ended
}

// Losses returns what a start that Begin allows will lack.
func Losses(r Record, s Start, found []Found) (all []Loss) {
	r, found = AsSeen(r, found)
	for _, f := range found {
		if r.lacksWrites(s.Node, f) {
			all = append(all, r.lossOf(s, f))
		}
	}
	return all
}

func (r Record) lossOf(s Start, f Found) Loss {
	last, known := r.Dirs[f.Name]
	latest := r.latest(f)
	loss := Loss{App: r.App, Dir: f.Name, Holder: latest.Node, Start: latest.Start, To: s.Now}
	if !known || f.Stamp.ID == last.ID && !f.HasLostItsFiles() {
		loss.From = f.Stamp.Time
	}
	if last.Final != 0 {
		loss.To = last.Time
	} else if known && f.Stamp.Age <= last.Age {
		loss.To = min(s.Now, last.Time.Add(s.Unstamped))
	}
	if p := s.GivenUp; last.Final == 0 && p.Holder == loss.Holder && p.Heard != 0 {
		loss.To = min(loss.To, max(p.Heard, latest.Time)) // a stamp is a sign of life too
		loss.IsOpen = !p.Ended
	}
	loss.To = max(loss.To, loss.From) // the clocks of two machines may differ
	return loss
}

func (r Record) lacksWrites(self node.Name, f Found) bool {
	_, known := r.Dirs[f.Name]
	lag, _ := r.lag(f)
	switch {
	case f.HasLostItsFiles() && r.holder(f) != self:
		return true
	case r.hasFinalStamp(f):
		return false
	}
	return lag > 0 || known && r.flaw(f) != "" || r.isIncomplete(self, f)
}

// GroupLoss has the losses that one event reports. It is not empty, and all have the same holder.
type GroupLoss []Loss

// Span covers all the losses. It has no App and no Dir.
func (g GroupLoss) Span() Loss {
	span := Loss{Holder: g[0].Holder, From: g[0].From}
	for _, l := range g {
		span.From = min(span.From, l.From)
		span.To = max(span.To, l.To)
		span.IsOpen = span.IsOpen || l.IsOpen
	}
	return span
}

const timeFormat = time.DateTime + " MST"

// String is one short sentence, because messages quote it.
func (g GroupLoss) String() string {
	span := g.Span()
	when := "until " + span.To.Format(timeFormat)
	what := "all that"
	if span.From != 0 {
		what = "what"
		to := span.To.Format(timeFormat)
		if span.To.Format(time.DateOnly) == span.From.Format(time.DateOnly) {
			to = span.To.Format(time.TimeOnly + " MST")
		}
		when = fmt.Sprintf("between %s and %s (%v)", span.From.Format(time.DateTime), to, span.To.Sub(span.From).Round(time.Second))
	}
	text := fmt.Sprintf("%s may lack %s was written on %s %s", g.subject(), what, span.Holder, when)
	if span.IsOpen {
		text += ", and later writes if that node was only cut off"
	}
	return text
}

func (g GroupLoss) subject() string {
	const namesMax = 5
	if len(g) == 1 {
		return g[0].Dir
	}
	var apps []string
	for _, l := range g {
		if !slices.Contains(apps, string(l.App)) {
			apps = append(apps, string(l.App))
		}
	}
	if len(apps) > namesMax {
		return fmt.Sprintf("the files of %s and %d more", strings.Join(apps[:namesMax], ", "), len(apps)-namesMax)
	}
	return "the files of " + strings.Join(apps, ", ")
}

// Reported has the latest loss of each directory that the history has got from this node.
type Reported map[dirOfApp]Loss

type dirOfApp struct {
	app policy.App
	dir string
}

// News returns the events for a start that has the losses own, and notes them. The other members of its group have not
// started yet, and are expected to lose others. Their starts then report nothing, unless they lose more than that.
func (r Reported) News(own, others []Loss) (events []GroupLoss) {
	all := slices.Concat(own, others)
	for _, first := range own {
		if r.has(first) {
			continue
		}
		var event GroupLoss
		for _, l := range all {
			if l.Holder == first.Holder && !r.has(l) {
				event = append(event, l)
				r[dirOfApp{l.App, l.Dir}] = l
			}
		}
		events = append(events, event)
	}
	return events
}

func (r Reported) has(l Loss) bool {
	told, ok := r[dirOfApp{l.App, l.Dir}]
	return ok && told.Holder == l.Holder && told.Start == l.Start && told.From <= l.From
}
