package audit

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// history holds the events, sorted for the checks. The order in which they were read does not matter.
type history struct {
	opts    Options
	writers map[policy.Nonce]writer
	ends    map[policy.Session][]*Event // events that say that a session has ended
	apps    []*app                      // in the order of their first events
	appOf   map[appKey]*app
	alarms  []*Event
	report  Report
}

// writer holds the events of one node process, sorted by number.
type writer []*Event

// app is what happened to one app of the cluster.
type app struct {
	name      policy.App
	claims    []*Event
	instances []*instance
}

// instance is one run of an app: from the order to start it until all its processes are confirmed
// gone.
type instance struct {
	start *Event
	end   *Event // nil: none is recorded
	alive *Event // the end event, or the latest event that shows the instance alive
}

const gapNewer = "events and records that were written by a newer regent: run verify with that version"

func newHistory(events []Event, opts Options) *history {
	h := &history{opts: opts, writers: map[policy.Nonce]writer{}, ends: map[policy.Session][]*Event{}, appOf: map[appKey]*app{}}
	seen := map[string]bool{}
	for _, e := range slices.SortedStableFunc(slices.Values(events), func(a, b Event) int { return cmp.Compare(a.Seq, b.Seq) }) {
		if id := e.ID(); !seen[id] { // a node writes an event again if the answer was lost
			seen[id] = e.Process != "" && e.N != 0
			h.report.countEvent(&e)
			h.add(&e)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(h.writers)) {
		w := h.writers[id]
		h.report.Processes++
		slices.SortFunc(w, func(a, b *Event) int { return cmp.Compare(a.N, b.N) })
		h.addInstances(w)
		var begin uint64
		if opts.Middle && w[0].N > 1 {
			begin = w[0].N
			h.gap(1, "node processes whose first events are older than the checked history")
		}
		h.gap(int(w.missing(begin, w[len(w)-1].N)), "events that are missing: they were lost, or are still waiting for the store")
	}
	if opts.Middle {
		h.gap(1, "older events: the history was trimmed, or --since left them out")
	}
	if opts.Partial {
		h.gap(1, "the records, and the events that can't be read without a quorum")
	}
	h.report.Apps = len(h.apps)
	return h
}

func (r *Report) countEvent(e *Event) {
	if r.Events++; r.Events == 1 {
		r.From, r.To = e.Time, e.Time
	}
	r.First, r.Last = cmp.Or(r.First, e.Seq), e.Seq // an event from a journal has no sequence
	if e.Time.Before(r.From) {
		r.From = e.Time
	}
	if e.Time.After(r.To) {
		r.To = e.Time
	}
}

func (h *history) add(e *Event) {
	if e.Type == DoubleOwner {
		h.alarms = append(h.alarms, e)
	}
	if e.Newer() {
		h.gap(1, gapNewer)
		return
	}
	if e.Process == "" || e.N == 0 || e.Clock == "" {
		h.noteOldEvent(e)
		return
	}
	if !e.ReportsDeath() {
		h.writers[e.Process] = append(h.writers[e.Process], e)
	}
	switch e.Type {
	case Fenced, Certified, NodeDown, NodeLeft:
		if e.Session != "" {
			h.ends[e.Session] = append(h.ends[e.Session], e)
		}
	case Claimed:
		a := h.app(e)
		a.claims = append(a.claims, e)
		h.report.Claims++
	}
}

type appKey struct {
	name      policy.App
	singleton bool
}

// app returns the app that an event is about.
func (h *history) app(e *Event) *app {
	key := appKey{e.App, e.Singleton}
	a := h.appOf[key]
	if a == nil {
		a = &app{name: e.App}
		h.appOf[key] = a
		h.apps = append(h.apps, a)
	}
	return a
}

func (h *history) addInstances(w writer) {
	byRun := map[uint64]*instance{}
	for _, e := range w {
		switch in := byRun[e.Run]; {
		case e.Session == "" || e.Run == 0: // a local app, or no instance at all
		case in == nil && e.Type == AppStarting:
			byRun[e.Run] = &instance{start: e, alive: e}
			a := h.app(e)
			a.instances = append(a.instances, byRun[e.Run])
			h.report.Instances++
		case in == nil: // the instance's start is not recorded
		case e.Type == AppThawed:
			in.alive, in.end = e, nil
			h.checkAlive(e, "thawed")
		case in.end != nil && in.end.Type == AppFrozen: // it has ended with its freeze, unless it thaws
		case e.Type == AppStarted, e.Type == AppStopping:
			in.alive = e
		case e.Type == AppFrozen, e.Type == AppStopped, e.Type == AppExited, e.Type == AppStartFailed:
			in.alive, in.end = e, e
		}
	}
}

// from returns the events with number n or higher.
func (w writer) from(n uint64) writer {
	i, _ := slices.BinarySearchFunc(w, n, func(e *Event, n uint64) int { return cmp.Compare(e.N, n) })
	return w[i:]
}

// missing counts the missing events between two numbers, both exclusive.
func (w writer) missing(after, before uint64) uint64 {
	if before <= after+1 {
		return 0
	}
	return before - after - 1 - uint64(len(w.from(after+1))-len(w.from(before)))
}

// groupBy returns the elements with equal keys together, the lowest key first.
func groupBy[T any, K cmp.Ordered](list []T, key func(T) K) (groups [][]T) {
	byKey := map[K][]T{}
	for _, x := range list {
		byKey[key(x)] = append(byKey[key(x)], x)
	}
	for _, k := range slices.Sorted(maps.Keys(byKey)) {
		groups = append(groups, byKey[k])
	}
	return groups
}

// order says whether one moment is known to be before another, and by which evidence.
type order int

const (
	unknown     order = iota
	byClock           // earlier, according to a shared clock or the event numbers of one process
	byTimeOfDay       // earlier by more than Skew, according to wall clocks
)

// moment is a point in time on the clock of event e.
type moment struct {
	e    *Event
	mono time.Duration
}

// learned returns the moment when the node learned of the event. For an event that reports a write to the
// store, the function sent returns when the request was sent. The write took effect between the two.
func learned(e *Event) moment { return moment{e, e.Mono} }
func sent(e *Event) moment    { return moment{e, cmp.Or(e.Sent, e.Mono)} }

// timeOfDay converts a moment to wall-clock time.
func (m moment) timeOfDay() time.Time { return m.e.Time.Add(m.mono - m.e.Mono) }

// before reports whether moment a was certainly earlier than moment b.
func (h *history) before(a, b moment) order {
	switch {
	case a.e.Process == b.e.Process && a.e.N != b.e.N:
		if a.e.N < b.e.N {
			return byClock
		}
	case a.e.Clock == b.e.Clock:
		if a.mono < b.mono {
			return byClock
		}
	case a.timeOfDay().Add(h.opts.Skew).Before(b.timeOfDay()):
		return byTimeOfDay
	}
	return unknown
}

// sameClock reports whether two events have the same clock.
func sameClock(a, b *Event) bool { return a.Process == b.Process || a.Clock == b.Clock }
