package audit

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// checkOverlaps looks for two instances of one app at the same time.
func (h *history) checkOverlaps(a *app) {
	byEpoch := groupBy(a.instances, func(in *instance) policy.Epoch { return in.start.Epoch })
	intended := a.intendedOverlaps()

	// Of the instances with lower epochs, only the most recently alive ones need checking. They are
	// tracked per monotonic clock and by wall clock.
	onClock := map[string][]*instance{}
	var ever []*instance
	for _, same := range byEpoch {
		for _, y := range same {
			h.checkOutlived(y, slices.DeleteFunc(slices.Concat(onClock[y.start.Clock], ever), func(x *instance) bool { return intended(x, y) }))
		}
		for _, x := range same {
			onClock[x.start.Clock] = latest(onClock[x.start.Clock], x, func(e *Event) int64 { return int64(e.Mono) })
			ever = latest(ever, x, func(e *Event) int64 { return e.Time.UnixNano() })
		}
	}

	list := slices.Concat(byEpoch...)
	for i, x := range list {
		if i+1 < len(list) && intended(x, list[i+1]) {
			h.report.Exact++
		} else if i+1 < len(list) {
			h.checkSuccession(x, list[i+1])
		} else if x.end == nil && h.ends[x.start.Session] == nil {
			h.report.Running++
		}
	}
}

// latest adds x to the list and keeps the three most recently alive instances. One is enough to find a
// violation; the others show who else was involved.
func latest(list []*instance, x *instance, at func(*Event) int64) []*instance {
	list = append(list, x)
	slices.SortStableFunc(list, func(a, b *instance) int { return cmp.Compare(at(b.alive), at(a.alive)) })
	return list[:min(len(list), 3)]
}

// checkOutlived reports each instance of a lower epoch that was still alive after y had begun.
func (h *history) checkOutlived(y *instance, lower []*instance) {
	name := y.start.App
	for i, x := range lower {
		o := h.before(learned(y.start), learned(x.alive))
		if o == unknown || slices.Contains(lower[:i], x) {
			continue
		}
		both := x.alive.Time.Sub(y.start.Time)
		if sameClock(x.alive, y.start) {
			both = x.alive.Mono - y.start.Mono
		}
		h.find(Overlap, name, o, []*Event{x.start, y.start, x.alive}, "%s ran on %s (epoch %d) for at least %v after it had begun on %s (epoch %d)",
			name, x.start.Node, x.start.Epoch, both.Round(time.Microsecond), y.start.Node, y.start.Epoch)
	}
}

// checkSuccession checks that x had ended before the next instance y began. Without a recorded end,
// x has ended with its session.
func (h *history) checkSuccession(x, y *instance) {
	a, b, name := x.start, y.start, x.start.App
	sameWriter := a.Process == b.Process
	end, late := x.end, (*Event)(nil)
	if end == nil && !sameWriter {
		if end = h.sessionEndBy(a.Session, b); end == nil && !h.opts.Partial { // in a partial history, the end of the session may be missing
			late = h.proofOfLifeAfter(a, b)
		}
	}
	switch {
	case sameWriter && end != nil && b.N < end.N && a.Epoch == b.Epoch:
		h.find(Overlap, name, byClock, []*Event{a, b, end}, "%s started %s twice (epoch %d): the first had not ended", a.Node, name, a.Epoch)
	case end != nil && sameClock(end, b): // if x ended too late, checkOutlived has already reported it
		h.report.Exact++
	case end != nil:
		h.report.TimeOfDay++
	case sameWriter && a.N < b.N && h.writers[a.Process].missing(a.N, b.N) == 0:
		h.find(Overlap, name, byClock, []*Event{a, b}, "%s started %s twice (epochs %d and %d): the first instance had not ended", a.Node, name, a.Epoch, b.Epoch)
	case late != nil:
		h.find(Overlap, name, h.before(learned(b), learned(late)), []*Event{a, b, late},
			"%s ran on %s (epoch %d) when %s began on %s (epoch %d): neither the old instance nor its node's session had ended",
			name, a.Node, a.Epoch, name, b.Node, b.Epoch)
	default:
		h.report.Unjudged++
		h.gap(1, "instances whose end is not recorded. If their node is down, it adds its last events at its next start")
	}
}

// sessionEndBy returns an end event of the session that certainly precedes e. If there is none, it
// returns an end event that may precede e.
func (h *history) sessionEndBy(session policy.Session, e *Event) (maybe *Event) {
	for _, end := range h.ends[session] {
		if h.before(sent(end), learned(e)) != unknown {
			return end
		}
		if h.before(learned(e), sent(end)) == unknown {
			maybe = end
		}
	}
	return maybe
}

// proofOfLifeAfter takes two start events. It returns an event proving that a's session was still alive
// after b. The search stops at a missing event, which may have been the end of a's instance.
func (h *history) proofOfLifeAfter(a, b *Event) *Event {
	for i, e := range h.writers[a.Process].from(a.N) {
		if e.N != a.N+uint64(i) {
			break
		}
		if e.Session == a.Session && e.Type != AppStarting && h.before(learned(b), learned(e)) != unknown {
			return e
		}
	}
	return nil
}
