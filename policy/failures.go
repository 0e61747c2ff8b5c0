package policy

import "time"

// Calm is how long a node must stay up until its earlier failures no longer count. Two failures within this time are no accident.
const Calm = 10 * time.Minute

// Failures counts the sessions of a node that have ended in its death, each within Calm after it was back from the one before.
// The node writes it into its own record, so all times are from one clock.
type Failures struct {
	Count  int  `json:"count"`
	BackAt Time `json:"back_at"` // from the last one
}

// Back returns the count after a failure, when the node begins its next session. That may be long after the failure.
func (f Failures) Back(failedAt, now Time, calm time.Duration) Failures {
	if !f.areRecent(failedAt, calm) && !f.areRecent(now, calm) { // failedAt is from another node's clock
		f.Count = 0
	}
	return Failures{Count: f.Count + 1, BackAt: now}
}

// CalmAt returns when a node that keeps failing will have been calm. It returns 0 for any other node: one failure is an accident.
func (f Failures) CalmAt(now Time, calm time.Duration) Time {
	if f.Count < 2 || !f.areRecent(now, calm) {
		return 0
	}
	return f.BackAt.Add(calm)
}

// areRecent also drops a time that is far ahead, because that comes from a wrong clock.
func (f Failures) areRecent(now Time, calm time.Duration) bool {
	return now.Sub(f.BackAt).Abs() < calm
}
