package incident

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/trouble"
)

// When is a fact sent? Always in a message of its own. Inside another one it would get that level, and that end.

const (
	// twoOwners is the lead of the incident about audit.DoubleOwner. No status has a trouble of this kind.
	twoOwners = trouble.Kind(audit.DoubleOwner)
	// alarmLife is how long that incident stays open after its last alarm. Somebody must have time to wake up.
	alarmLife = 15 * time.Minute
)

func (w *Watch) tellFacts(b *Book) {
	w.ageFacts(b)
	if alarms := b.takeFacts(hasType(audit.DoubleOwner)); len(alarms) > 0 {
		w.raiseAlarm(b, alarms)
	}
	if b.Alarm.ID != "" && w.now.Sub(b.Alarm.Began.UTC()) >= alarmLife {
		w.end(b, &b.Alarm)
		b.Alarm = Incident{}
	}
	if gaps := b.takeFacts(hasType(notice.EventsLost)); len(gaps) > 0 {
		w.warn(b, gaps)
	}
	// Only losses are left. Those of one failover come seconds apart, so the first one waits for the others.
	isRipe := func(f Fact) bool { return w.now.Sub(w.facts[f]) >= brief }
	if slices.ContainsFunc(b.Facts, isRipe) {
		w.warn(b, b.takeFacts(hasType(audit.DataLost)))
	}
}

func hasType(t audit.EventType) func(Fact) bool {
	return func(f Fact) bool { return f.Type == t }
}

func (w *Watch) ageFacts(b *Book) {
	known := map[Fact]time.Time{}
	for _, f := range b.Facts {
		known[f] = w.now
		if first, ok := w.facts[f]; ok {
			known[f] = first
		}
	}
	w.facts = known
}

// warn posts facts of one type as an incident without an end. Nothing undoes them.
func (w *Watch) warn(b *Book, facts []Fact) {
	if len(facts) > 0 { // a newer version may have noted a type that this one does not know
		b.post(w.factMessage(&Incident{ID: w.factID(facts[0]), Told: 1}, facts))
	}
}

// raiseAlarm opens the incident about two owners, or prolongs it.
func (w *Watch) raiseAlarm(b *Book, alarms []Fact) {
	in := &b.Alarm
	if in.ID == "" {
		first := alarms[0]
		*in = Incident{ID: w.factID(first), Level: trouble.Critical, Lead: Key{Kind: twoOwners, App: first.App}, LeadText: first.Text}
	}
	in.Began = policy.TimeOf(w.now)
	in.Told++
	b.post(w.factMessage(in, alarms))
}

func (in *Incident) isAlarm() bool { return in.Lead.Kind == twoOwners }

// factID leaves the Book's next ID alone. A machine that is cut off uses that ID, and counts on its end.
func (w *Watch) factID(f Fact) string { return fmt.Sprintf("%x-%s", w.now.UnixMilli(), f.Type) }
