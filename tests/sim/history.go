package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/sim/checkers"
)

// history contains all events that the nodes report, without gaps. In production they go to the event
// stream.
type history struct {
	events []audit.Event
	n      map[checkers.PID]uint64

	deaths   []policy.SessionRecord // the records of all deaths that the store has accepted
	ended    map[policy.Death]Time  // when the store accepted each death
	lastEnd  map[policy.Key]storedDeath
	survived map[policy.Death]bool // a node has replaced the record of this death
	reported map[string]bool       // IDs of the reports of deaths

	still map[policy.Nonce][]stretch // the intervals in which each node process was frozen
}

// stretch is an interval of real time. The field `to` is 0 until the interval ends.
type stretch struct{ from, to Time }

// realBegin is the time of day at which every simulation begins.
var realBegin = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// write adds an event with the true time of day. Only the nodes see wrong clocks.
func (w *World) write(a *simNode, e audit.Event) {
	if e.ReportsDeath() {
		w.writeDeath(e)
		return
	}
	l := &w.history
	l.n[a.pid]++
	e.Seq, e.Time = uint64(len(l.events)+1), realBegin.Add(w.now)
	e.By, e.Process, e.N, e.Clock = a.name, processName(a.pid), l.n[a.pid], clockName(w, a)
	l.events = append(l.events, e)
}

func processName(l checkers.PID) policy.Nonce { return policy.Nonce(fmt.Sprint("process", l)) }

func clockName(w *World, a *simNode) string {
	return fmt.Sprintf("host%d.%d", slices.Index(w.hosts, a.host), a.host.boots)
}

// stands records that a node freezes (still is true) or resumes.
func (w *World) stands(a *simNode, still bool) {
	name := processName(a.pid)
	s := w.history.still[name]
	if still {
		s = append(s, stretch{from: w.now})
	} else if len(s) > 0 {
		s[len(s)-1].to = w.now
	}
	w.history.still[name] = s
}

// auditSkew is an upper bound for the drift of a clock during one request.
const auditSkew = 10 * time.Millisecond

// verify checks the whole history as "regent verify" does. Only two findings are allowed: apps that
// the checker reports as Broken, and overlaps caused by a frozen node. A frozen node learns late that
// its apps have ended.
func (w *World) verify() {
	w.checkDeaths()
	r := audit.Check(w.history.events, nil, audit.Options{Skew: auditSkew})
	for _, f := range r.Findings {
		if w.check.Broken(f.App) || f.Kind == audit.Overlap && w.stoodStill(f.Evidence) {
			continue
		}
		var b strings.Builder
		for _, e := range f.Evidence {
			fmt.Fprintf(&b, "\n  %+v", e)
		}
		w.check.Fail("history", "%s: %s%s", f.Kind, f.Text, &b)
		return
	}
	for _, g := range r.Gaps {
		if strings.Contains(g.Text, "missing") {
			w.check.Fail("history", "%d: %s", g.Count, g.Text)
		}
	}
	w.Stats.Judged += r.Exact + r.TimeOfDay
	w.Stats.Unjudged += r.Unjudged
}

// stoodStill reports whether a node that reported one of these events was frozen at that time.
func (w *World) stoodStill(evidence []audit.Event) bool {
	from, to := evidence[0].Time, evidence[0].Time
	for _, e := range evidence {
		if e.Time.Before(from) {
			from = e.Time
		}
		if e.Time.After(to) {
			to = e.Time
		}
	}
	for _, e := range evidence {
		for _, s := range w.history.still[e.Process] {
			if realBegin.Add(s.from).Before(to) && (s.to == 0 || realBegin.Add(s.to).After(from)) {
				return true
			}
		}
	}
	return false
}
