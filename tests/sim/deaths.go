package sim

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// noteDeath is called for each write that the store accepts.
func (w *World) noteDeath(write *policy.Write, rev policy.Revision) {
	l, key, rec := &w.history, write.Record.Key, write.Record.Node
	if last, ok := l.lastEnd[key]; ok && last.Rev == write.Expect && last.buckets == w.Stats.Buckets {
		l.survived[last.Death] = true
	} else if ok && rev == last.Rev { // the store has lost the death, and uses its revision again
		delete(l.lastEnd, key)
	}
	if rec == nil || rec.Death.Session == "" {
		return
	}
	l.lastEnd[key] = storedDeath{rec.Death, rev, w.Stats.Buckets}
	if _, known := l.ended[rec.Death]; !known {
		l.ended[rec.Death] = w.now
		l.deaths = append(l.deaths, *rec)
	}
}

// writeDeath adds the report of a death, with the true time of day. Like the store, it drops repeats.
func (w *World) writeDeath(e audit.Event) {
	l := &w.history
	d := policy.Death{Session: e.Session, Process: e.Dead, Proof: e.Proof, By: e.By, At: policy.TimeOf(e.Time), Clock: e.Clock, Mono: e.Mono}
	at, ended := l.ended[d]
	switch {
	case !ended && e.Clock != "":
		w.check.Fail("history", "after_end: %s is reported as down, but the store has not ended its session (%s)", e.Node, e.Type)
	case !ended: // the reporter could not read the proof
		at = w.now
	}
	if !l.reported[e.ID()] {
		l.reported[e.ID()] = true
		e.Seq, e.Time = uint64(len(l.events)+1), realBegin.Add(at)
		l.events = append(l.events, e)
	}
}

// checkDeaths checks that a reader sees each death exactly once, and before the claims that it allowed.
// The report is due at the latest when a node replaces the record. Until then the store may lose the record.
func (w *World) checkDeaths() {
	downs, claimed := map[policy.Session]int{}, map[policy.Session]bool{}
	for _, e := range audit.Timeline(w.history.events) {
		switch e.Type {
		case audit.Claimed:
			claimed[e.Replaces] = true
		case audit.NodeLeft:
			downs[e.Session] = max(downs[e.Session], 1)
		case audit.NodeDown:
			if downs[e.Session]++; downs[e.Session] > 1 || claimed[e.Session] {
				w.check.Fail("deaths", "node_down of %s is repeated, or follows a claim that it allowed: %+v", e.Node, e)
			}
		}
	}
	for _, rec := range w.history.deaths {
		if w.history.survived[rec.Death] && downs[rec.Death.Session] == 0 {
			w.check.Fail("deaths", "there is no node_down for %s: %+v", rec.Node, rec.Death)
		}
	}
}

// storedDeath is the latest record of a death under one key.
type storedDeath struct {
	policy.Death
	Rev     policy.Revision
	buckets int // Stats.Buckets at that time
}
