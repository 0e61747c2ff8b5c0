package audit

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// checkClaims checks that each epoch is given once, that later claims have higher epochs, and that
// no node claims after the end of its session.
func (h *history) checkClaims(a *app) {
	for _, same := range groupBy(a.claims, epochOf) {
		for i, y := range same[1:] {
			if x := same[i]; x.Session != y.Session || x.Claim != y.Claim {
				h.find(TwoClaims, a.name, byClock, []*Event{x, y}, "epoch %d of %s was claimed by %s and by %s", x.Epoch, a.name, x.Node, y.Node)
			}
		}
	}
	h.checkEpochsIncrease(a.name, "claimed", a.claims)
	for _, c := range a.claims {
		h.checkAlive(c, "claimed")
	}
}

func epochOf(e *Event) policy.Epoch { return e.Epoch }

// checkStarts checks that each instance has its own claim, made before the start and in a live session.
// Instances of later claims must have higher epochs.
func (h *history) checkStarts(a *app) {
	claims := map[policy.Epoch][]*Event{}
	for _, c := range a.claims {
		claims[c.Epoch] = append(claims[c.Epoch], c)
	}
	var first []*Event // the starts that are certainly not restarts under an old claim
	started := map[[2]policy.Nonce]bool{}
	for _, in := range a.instances {
		s := in.start
		c, under := h.claimOf(s, claims[s.Epoch]), [2]policy.Nonce{s.Process, s.Claim}
		if c != nil && c.Process == s.Process && !started[under] && h.writers[s.Process].missing(c.N, s.N) == 0 {
			first = append(first, s)
		}
		started[under] = true
		h.checkAlive(s, "started")
	}
	h.checkEpochsIncrease(a.name, "started", first)
}

// claimOf returns the claim event that allowed the start event s. The list has all claims with the epoch
// of s. claimOf reports a violation if that epoch belongs only to a different claim. It also reports one
// if the epoch was not claimed before s, unless earlier events of the process are missing.
func (h *history) claimOf(s *Event, claims []*Event) (own *Event) {
	var other *Event
	for _, c := range claims {
		switch {
		case c.Session != s.Session || c.Claim != s.Claim:
			other = c
		case c.Process != s.Process || c.N < s.N:
			own = c
		}
	}
	switch {
	case own != nil:
	case other != nil:
		h.find(TwoClaims, s.App, byClock, []*Event{other, s}, "%s started %s with epoch %d, which belongs to %s", s.Node, s.App, s.Epoch, other.Node)
	case h.writers[s.Process].missing(0, s.N) > 0:
		h.gap(1, "instances whose claim may be among the missing events")
	default:
		h.find(WithoutClaim, s.App, byClock, []*Event{s}, "%s started %s with epoch %d, but had not claimed that epoch", s.Node, s.App, s.Epoch)
	}
	return own
}

// checkEpochsIncrease looks for a lower epoch after a higher one. It is enough to compare each event
// with the earliest one of all higher epochs, both by monotonic clock and by wall clock.
func (h *history) checkEpochsIncrease(name policy.App, what string, list []*Event) {
	onClock := map[string]*Event{}
	var ever *Event
	for _, same := range slices.Backward(groupBy(list, epochOf)) {
		for _, low := range same {
			for _, high := range [...]*Event{onClock[low.Clock], ever} {
				if high == nil {
					continue
				}
				if o := h.before(learned(high), sent(low)); o != unknown {
					h.find(WentBack, name, o, []*Event{high, low}, "epoch %d of %s was %s by %s after epoch %d by %s", low.Epoch, name, what, low.Node, high.Epoch, high.Node)
					break
				}
			}
		}
		for _, e := range same {
			if was := onClock[e.Clock]; was == nil || e.Mono < was.Mono {
				onClock[e.Clock] = e
			}
			if ever == nil || learned(e).timeOfDay().Before(learned(ever).timeOfDay()) {
				ever = e
			}
		}
	}
}

// checkAlive checks that an event happened before the end of its session.
func (h *history) checkAlive(e *Event, what string) {
	for _, end := range h.ends[e.Session] {
		if o := h.before(sent(end), learned(e)); o != unknown {
			h.find(AfterEnd, e.App, o, []*Event{end, e}, "%s %s %s with epoch %d, %v after the end of its session (%s)",
				e.Node, what, e.App, e.Epoch, learned(e).timeOfDay().Sub(sent(end).timeOfDay()).Round(time.Microsecond), end.Type)
			return
		}
	}
}

// checkRecords checks the revisions of app records that the store still has. Their order is certain.
func (h *history) checkRecords(all []policy.Record) {
	all = slices.DeleteFunc(slices.Clone(all), func(c policy.Record) bool { return c.Key.Kind != policy.KeyApp })
	slices.SortStableFunc(all, func(a, b policy.Record) int { return cmp.Compare(a.Rev, b.Rev) })
	h.report.Records = len(all)
	for _, revisions := range groupBy(all, func(c policy.Record) string { return c.Key.Name }) {
		h.checkRecord(revisions)
	}
}

// given pairs a claim with the revision of the app's record in which the claim appears.
type given struct {
	slot   policy.Slot
	record policy.Record
}

// checkRecord checks the revisions of one record, oldest first.
func (h *history) checkRecord(revisions []policy.Record) {
	var last policy.Record
	claims := map[policy.Epoch]given{}
	for _, c := range revisions {
		if c.Newer {
			h.gap(1, gapNewer)
			continue
		}
		if c.App == nil {
			h.gap(1, "versions of records that can't be read")
			continue
		}
		if last.App != nil && c.App.High < last.App.High {
			h.findRecord(WentBack, last, c, fmt.Sprintf("the highest epoch of %s went back from %d to %d", c.App.App, last.App.High, c.App.High))
		}
		last = c
		for _, s := range [...]policy.Slot{c.App.Owner, c.App.Next} {
			if s.Epoch == 0 || s.Nonce == "" {
				continue
			}
			was, known := claims[s.Epoch]
			if known && was.slot.Nonce != s.Nonce {
				h.findRecord(TwoClaims, was.record, c, fmt.Sprintf("epoch %d of %s was given to %s and to %s", s.Epoch, c.App.App, claimant(was.slot), claimant(s)))
			}
			if !known || was.slot.Empty() {
				claims[s.Epoch] = given{s, c}
			}
		}
	}
}

func claimant(s policy.Slot) node.Name { return cmp.Or(s.Node, "a claim that was released") }

func (h *history) findRecord(kind FindingKind, a, b policy.Record, text string) {
	h.report.Findings = append(h.report.Findings, Finding{
		Kind: kind, App: policy.App(b.Key.Name), Text: text, Exact: true,
		Evidence: []Event{}, Records: []RecordEvidence{revisionOf(a), revisionOf(b)},
	})
}
