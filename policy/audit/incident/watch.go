package incident

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// LookEvery is the longest time between two statuses. A longer gap counts as no calm.
const LookEvery = 5 * time.Second

// calm is how long a trouble must be gone to have ended. It bridges the steps of one cause, such as "down" and "starting".
const calm = 4 * LookEvery

// Watch knows how long each trouble has lasted. All its times come from one monotonic clock.
type Watch struct {
	App policy.App // if set, only the troubles that concern this app count

	doc       *status.Document
	now       time.Time
	unbroken  time.Time // the statuses have had no gap since then
	sightings map[Key]*sighting
	present   []*sighting // the worst first
	care      care
	facts     map[Fact]time.Time // when this process first saw each in the Book

	hasFewNotifiers bool
}

// sighting is one trouble over time.
type sighting struct {
	Key
	trouble     trouble.Trouble // as it was last seen
	first, last time.Time
	inCare      bool

	// The patience depends on the state, as when a start fails. It then counts anew, but never beyond the longest one.
	patience, longest time.Duration
	since             time.Time

	// A crash loop changes its state, and so its patience, every few seconds. Its time counts from first.
	looped   time.Time   // when the app was last seen in a crash loop
	lastExit policy.Time // of the app, at the last status
}

func (s *sighting) isDue(now time.Time) bool {
	if s.looped.Sub(s.first) >= brief {
		return true
	}
	return now.Sub(s.since) >= s.patience || now.Sub(s.first) >= s.longest
}

// noteCrashes follows an app that is down. A start that lasts may still succeed, so it is no sign of a crash loop.
func (s *sighting) noteCrashes(a *status.App, now time.Time) {
	if a.LastExit == nil {
		return
	}
	startLasts := a.State == status.AppStarting && a.LastExit.Time == s.lastExit
	if a.Restarts > 1 && !startLasts {
		s.looped = now
	}
	s.lastExit = a.LastExit.Time
}

func (s *sighting) severity() trouble.Severity { return s.trouble.Kind.Severity() }

// Observe takes a status with a quorum.
func (w *Watch) Observe(d *status.Document, now time.Time) {
	if w.sightings == nil {
		w.sightings = map[Key]*sighting{}
		w.care = care{}
	}
	if now.Sub(w.now) > 3*LookEvery {
		w.skipGap(now)
	}
	w.doc = d
	w.now = now
	w.present = nil
	w.care.observe(d, now)
	seen := map[Key]bool{}
	all := w.troubles()
	w.hasFewNotifiers = len(all.Of(trouble.FewNotifiers)) > 0
	for _, t := range all.Where(failsCheck) {
		for _, k := range keysOf(d, t) {
			if !seen[k] {
				w.see(k, t)
			}
			seen[k] = true
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(w.sightings), Key.compare) {
		if now.Sub(w.sightings[k].last) > flapCalm {
			delete(w.sightings, k)
		}
	}
	slices.SortStableFunc(w.present, func(a, b *sighting) int { return cmp.Compare(a.rank(), b.rank()) })
}

// skipGap keeps a time without statuses from counting as that of a trouble. An app may begin its start only after it.
func (w *Watch) skipGap(now time.Time) {
	gap := now.Sub(w.now)
	w.unbroken = now
	w.sightings = map[Key]*sighting{}
	for _, s := range w.present {
		if !s.isDue(w.now) {
			s.first = s.first.Add(gap)
			s.since = s.since.Add(gap)
		}
		w.sightings[s.Key] = s
	}
}

// troubles returns all that count.
func (w *Watch) troubles() trouble.List {
	if w.App != "" {
		return explain.CheckOnly(w.doc, []policy.App{w.App}).Troubles
	}
	return explain.Troubles(w.doc)
}

// failsCheck reports whether no view says "all is well" beside a trouble.
func failsCheck(t trouble.Trouble) bool {
	return t.Kind != trouble.Required && !trouble.List{t}.AllWell()
}

// Concerns reports whether an event of FactTypes counts. That of a group names only one member.
func (w *Watch) Concerns(e audit.Event) bool {
	if a := w.doc.FindApp(w.App); a != nil && e.Type == audit.DataLost {
		return slices.Contains(a.Group(), e.App)
	}
	return w.App == "" || e.App == w.App
}

// IsDrained reports whether one of these nodes was drained at the last status.
func (w *Watch) IsDrained(nodes []node.Name) bool {
	return w.doc != nil && slices.ContainsFunc(nodes, func(n node.Name) bool { return w.doc.FindNode(n).Drained })
}

func (w *Watch) see(k Key, t trouble.Trouble) {
	s := w.sightings[k]
	if s == nil || w.goneFor(k) >= calm {
		_, inCare := w.care[k.Node]
		s = &sighting{Key: k, first: w.now, inCare: inCare}
		w.sightings[k] = s
	}
	patience := patienceFor(w.doc, t, w.care)
	if c, inCare := w.care[k.Node]; inCare {
		patience = max(patience, c.patience)
	}
	if patience != s.patience {
		s.patience = patience
		s.since = w.now
	}
	s.longest = max(s.longest, patience)
	if a := w.doc.FindApp(t.App); a != nil && isOutage(t.Kind) {
		s.noteCrashes(a, w.now)
	}
	s.trouble = t
	s.last = w.now
	w.present = append(w.present, s)
}

// rank puts first what clients notice, and then the cause of the rest.
func (s *sighting) rank() int {
	switch {
	case s.severity() == trouble.Critical:
		return 0
	case s.isRoot() && s.Kind != trouble.VotersDown: // that only counts the voters
		return 1
	case s.severity() == trouble.Warning && !s.trouble.Implied:
		return 2
	case s.severity() == trouble.Warning:
		return 3
	}
	return 4
}

// goneFor returns for how long this process has known a trouble to be absent.
func (w *Watch) goneFor(k Key) time.Duration {
	if s := w.sightings[k]; s != nil && s.last.After(w.unbroken) {
		return w.now.Sub(s.last)
	}
	return w.now.Sub(w.unbroken)
}

func (w *Watch) presentWhere(fits func(*sighting) bool) (found []*sighting) {
	for _, s := range w.present {
		if fits(s) {
			found = append(found, s)
		}
	}
	return found
}
