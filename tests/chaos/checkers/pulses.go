package checkers

import (
	"slices"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// RestMax is for how long pulses may replace the renewals while the store works.
const RestMax = 10 * time.Second

// Refreshed returns from when a session's lease counts, given its last renewal and the answers up to an instant.
// That is the time of the renewal, or of a later pulse that all its witnesses have answered.
func (h *History) Refreshed(renewal trace.Record, until trace.Instant) trace.Instant {
	answered := h.answered(renewal, func(a trace.Answer) bool { return !a.Short && a.Seen <= until })
	if len(answered) == 0 {
		return renewal.At
	}
	return min(answered[0], renewal.At.Add(RestMax))
}

// shortEnd returns when the short lease of a renewal is over, if it has one. All witnesses but one must answer for that lease.
func (h *History) shortEnd(renewal trace.Record) (_ trace.Instant, ok bool) {
	short, err := time.ParseDuration(renewal.Node.Pair)
	answered := h.answered(renewal, func(trace.Answer) bool { return true })
	if err != nil || len(answered) < 2 {
		return 0, false
	}
	return answered[1].Add(short), true
}

// answered returns for each witness when the last pulse left that it has answered, or else the time of the renewal. The list is sorted.
func (h *History) answered(renewal trace.Record, counts func(trace.Answer) bool) []trace.Instant {
	witnesses := renewal.Node.OtherWitnesses()
	last := slices.Repeat([]trace.Instant{renewal.At}, len(witnesses))
	for _, a := range h.Answers[renewal.Node.Session] {
		if i := slices.Index(witnesses, a.Witness); i >= 0 && counts(a) {
			last[i] = max(last[i], a.Sent)
		}
	}
	slices.Sort(last)
	return last
}

// fence returns how long nobody may expire the session of a renewal.
func (l Lease) fence(renewal trace.Record) time.Duration {
	if l.Short > 0 && renewal.Node.Pair != "" {
		return l.Short - l.Kill - l.Late
	}
	return l.Fence
}
