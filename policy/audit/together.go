package audit

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// checkTogether looks for two instances of one app at the same time.
func (h *history) checkTogether() {
	for _, a := range h.apps {
		list := slices.Clone(a.instances)
		slices.SortFunc(list, func(x, y *instance) int {
			return cmp.Or(cmp.Compare(x.start.Epoch, y.start.Epoch), cmp.Compare(x.start.Life, y.start.Life), cmp.Compare(x.start.N, y.start.N))
		})
		h.checkMeetings(a.name, list)
		h.checkSuccessions(a.name, list)
	}
}

// checkMeetings looks, for each instance, for one of a lower epoch that was still alive after it
// had begun. That is always a violation: either both ran at once, or the lower epoch started after
// the higher one.
//
// list is sorted by epoch. It is enough to compare with the instances that were alive last, on the
// same clock and by the time of day.
func (h *history) checkMeetings(name policy.App, list []*instance) {
	onClock := map[string][]*instance{}
	var ever []*instance
	for i := 0; i < len(list); {
		same := i // instances of one epoch are not compared here
		for same < len(list) && list[same].start.Epoch == list[i].start.Epoch {
			same++
		}
		for _, y := range list[i:same] {
			h.meet(name, y, append(slices.Clone(onClock[y.start.Clock]), ever...))
		}
		for _, x := range list[i:same] {
			onClock[x.start.Clock] = latest(onClock[x.start.Clock], x, func(e *Event) int64 { return int64(e.Mono) })
			ever = latest(ever, x, func(e *Event) int64 { return e.Time.UnixNano() })
		}
		i = same
	}
}

// latestMax is how many of those instances are kept. One is enough to find a violation; more of
// them show which others took part.
const latestMax = 3

// latest adds x to a list of the instances that were alive last.
func latest(list []*instance, x *instance, at func(*Event) int64) []*instance {
	list = append(list, x)
	slices.SortStableFunc(list, func(a, b *instance) int { return cmp.Compare(at(b.sign), at(a.sign)) })
	return list[:min(len(list), latestMax)]
}

// meet reports each of others that was still alive after y had begun.
func (h *history) meet(name policy.App, y *instance, others []*instance) {
	var met []*instance
	for _, x := range others {
		o := h.before(learned(y.start), learned(x.sign))
		if o == unknown || slices.Contains(met, x) {
			continue
		}
		met = append(met, x)
		h.find(Overlap, name, o, []*Event{x.start, y.start, x.sign}, "%s ran on %s (epoch %d) for at least %v after it had begun on %s (epoch %d)",
			name, x.start.Node, x.start.Epoch, since(y.start, x.sign).Round(time.Microsecond), y.start.Node, y.start.Epoch)
	}
}

// since returns the time from a to b, by their common clock if they have one.
func since(a, b *Event) time.Duration {
	if oneClock(a, b) {
		return b.Mono - a.Mono
	}
	return b.Time.Sub(a.Time)
}

// checkSuccessions checks, for each instance and the next one, that the first had ended. list is
// sorted by epoch.
func (h *history) checkSuccessions(name policy.App, list []*instance) {
	for i, x := range list {
		if i == len(list)-1 {
			if x.end == nil && h.ends[x.start.Session] == nil {
				h.report.Running++
			}
			break
		}
		y := list[i+1]
		switch {
		case x.end != nil && x.start.Life == y.start.Life && y.start.N < x.end.N && x.start.Epoch == y.start.Epoch:
			h.find(Overlap, name, byClock, []*Event{x.start, y.start, x.end}, "%s started %s twice (epoch %d): the first had not ended", x.start.Node, name, x.start.Epoch)
		case x.end != nil:
			h.count(h.before(learned(x.end), learned(y.start)), x.end, y.start)
		default:
			h.checkEnd(name, x, y)
		}
	}
}

// count counts how two moments were compared. If their order is wrong, another check has reported
// it already.
func (h *history) count(o order, a, b *Event) {
	if o == byClock || oneClock(a, b) {
		h.report.Exact++
	} else {
		h.report.TimeOfDay++
	}
}

// checkEnd judges an instance x without a recorded end. It ended with its session, if the end of
// the session is recorded. If its process went on in that session and recorded no end, x did not
// end.
func (h *history) checkEnd(name policy.App, x, y *instance) {
	l := h.lifeOf[x.start.Life]
	if x.start.Life == y.start.Life {
		if x.start.N < y.start.N && l.missing(x.start.N, y.start.N) == 0 {
			h.find(Overlap, name, byClock, []*Event{x.start, y.start}, "%s started %s twice (epochs %d and %d) and nothing ended between", x.start.Node, name, x.start.Epoch, y.start.Epoch)
			return
		}
		h.unended()
		return
	}
	if h.checkProof(x, y) {
		return
	}
	if late := h.later(l, x, y); late != nil {
		o := h.before(learned(y.start), learned(late))
		h.find(Overlap, name, o, []*Event{x.start, y.start, late}, "%s ran on %s (epoch %d) when %s began on %s (epoch %d): its node's session went on and it had not ended",
			name, x.start.Node, x.start.Epoch, name, y.start.Node, y.start.Epoch)
		return
	}
	h.unended()
}

func (h *history) unended() {
	h.report.Unjudged++
	h.gap(1, "instances whose end is not recorded, and neither is that of their session")
}

// checkProof reports whether the end of x's session is recorded, and not after the start of y.
func (h *history) checkProof(x, y *instance) bool {
	var open *Event
	for _, end := range h.ends[x.start.Session] {
		if o := h.before(sent(end), learned(y.start)); o != unknown {
			h.count(o, end, y.start)
			return true
		}
		if h.before(learned(y.start), sent(end)) == unknown {
			open = end // their order is unknown
		}
	}
	if open != nil {
		h.count(unknown, open, y.start)
	}
	return open != nil
}

// later returns an event of x's process, in x's session, after the start of y. It returns nil if an
// event of that process is missing before it.
func (h *history) later(l *life, x, y *instance) *Event {
	i := l.at[x.start.N]
	for j := i + 1; j < len(l.lines); j++ {
		e := l.lines[j]
		if e.N != l.lines[j-1].N+1 {
			return nil
		}
		if e.Session == x.start.Session && e.Type != AppStarting && h.before(learned(y.start), learned(e)) != unknown {
			return e
		}
	}
	return nil
}
