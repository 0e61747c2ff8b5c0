package notice

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

// NeedsRecords reports whether IsNeedless needs the records of the singletons to judge an event.
func NeedsRecords(e audit.Event) bool {
	return lacksEnd(e) || e.Type == audit.NodeDown && e.Proof == policy.ProofWarden
}

// IsNeedless reports whether a receiver with the default events does without e: a success, a requested stop, or a death that
// singleton_lost reports better. If wait is above 0, ask again after that time, with new records.
func IsNeedless(e audit.Event, singletons []candidate.Stored) (needless bool, wait time.Duration) {
	if !NeedsRecords(e) {
		return e.Repeat || e.End == audit.EndDone || e.End == audit.EndRequested, 0
	}
	s := RecordOf(e, singletons)
	if lacksEnd(e) {
		return wasHarmless(e, s), 0
	}
	_, wait, lost := s.Loss()
	return lost && wait == 0, wait
}

// RecordOf returns the record that shows the end of an event's run. It is empty if another run has followed.
func RecordOf(e audit.Event, singletons []candidate.Stored) candidate.Stored {
	for _, s := range singletons {
		if s.Record != nil && s.Record.Owner == "" && policy.Session(s.Record.Claim) == e.Session {
			return s
		}
	}
	return candidate.Stored{}
}

// IsNews reports whether a loss of this age still deserves an event: it is recent, or the receiver has got nothing since then.
// After 30 days the history may have dropped an earlier event of the same loss.
func IsNews(loss audit.Event, age time.Duration, read Position) bool {
	const day = 24 * time.Hour
	return age < day || age < 30*day && loss.Time.After(read.Time)
}
