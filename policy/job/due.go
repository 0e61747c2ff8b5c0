package job

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Which due times run, and which are reported?

// Plan is a schedule with its calendar.
type Plan struct {
	policy.Schedule
	Next func(after policy.Time) policy.Time // the first due time that is later
}

// line is the part of a schedule that decides its due times.
func (p Plan) line() string { return p.Cron + " " + cmp.Or(p.Zone, "UTC") }

// latest returns the last due time up to until. The due time first is not later than that. It halves the range,
// because a wrong clock may skip decades.
func (p Plan) latest(first, until policy.Time) policy.Time {
	for p.Next(first) <= until {
		middle := first + (until-first)/2
		if next := p.Next(middle); next <= until {
			first = next
		} else {
			until = middle
		}
	}
	return first
}

// useUp makes sure that no time up to this one starts any more.
func (r *Record) useUp(p Plan, until policy.Time) {
	r.Due = max(r.Due, until)
	r.Next = p.Next(r.Due)
}

// startOver uses up all times until now, because the record can't tell which of them should still run.
func (r *Record) startOver(p Plan, now policy.Time, by node.Name, why string) {
	if r.Next != 0 && r.Next <= now {
		r.add(Result{Run: Run{Due: r.Next, Node: by}, Outcome: Missed, Ended: now, Until: now, Reason: why})
	}
	r.Schedule = p.line()
	r.useUp(p, now)
}

// catchUp uses up the times that are due. Only the newest one runs, if it is not too old.
func (r *Record) catchUp(p Plan, now policy.Time, by node.Name, why string) {
	first, newest := r.Next, p.latest(r.Next, now)
	missedUntil := newest
	if r.hasBegun(newest) { // a reset has freed it
		missedUntil--
	} else if now.Sub(newest) <= p.LatestStart() {
		r.Run, missedUntil = Run{Due: newest, Node: by, Began: now}, newest-1
	} else {
		why += fmt.Sprintf(", and catch_up (%v) has passed", p.LatestStart())
	}
	if first <= missedUntil {
		r.add(Result{Run: Run{Due: first, Node: by}, Outcome: Missed, Ended: now, Until: p.latest(first, missedUntil), Reason: why})
	}
	r.useUp(p, newest)
}

func (r *Record) hasBegun(due policy.Time) bool {
	return slices.ContainsFunc(r.Results, func(e Result) bool { return e.Due == due && e.Began != 0 && !e.Triggered })
}

// A record keeps resultsKept results, or up to resultsMax while the history lacks their events.
const resultsKept, resultsMax = 10, 100

func (r *Record) add(result Result) {
	if result.Outcome != Succeeded {
		result.Repeat = !r.alert(result)
		r.Trouble = result
	} else if r.LastSuccess = result.Ended; result.Due > r.Trouble.Ended { // a run that catches up must not hide it
		result.Recovers = len(r.Alerts) > 0
		r.Trouble, r.Alerts = Result{}, nil
	}
	if result.Outcome != Succeeded || result.Recovers || r.Untold > 0 {
		r.Untold = min(r.Untold+1, resultsMax)
	}
	all := append(slices.Clip(r.Results), result) // a write may still have the old slice
	r.Results = all[max(0, len(all)-max(resultsKept, r.Untold)):]
}

// remindAfter is how long people hear nothing more of a trouble that lasts.
const remindAfter = time.Hour

// isRecent reports whether people were told less than remindAfter ago. A clock that was ahead silences nothing.
func isRecent(told, now policy.Time) bool { return told != 0 && now.Sub(told).Abs() < remindAfter }

// alert reports whether people must hear of a bad result, and notes that they do.
func (r *Record) alert(result Result) bool {
	if isRecent(r.Alerts[result.Outcome], result.Ended) {
		return false
	}
	alerts := map[Outcome]policy.Time{} // a write may still have the old map
	maps.Copy(alerts, r.Alerts)
	alerts[result.Outcome], r.Alerts = result.Ended, alerts
	return true
}

// shrink makes the record smaller, and gives up what matters least. It reports whether it could.
func (r *Record) shrink() bool {
	const shortReason = 60
	long := slices.IndexFunc(r.Results, func(e Result) bool { return len(e.Reason) > shortReason })
	halve := func(text string) string { return strings.ToValidUTF8(text[:len(text)/2], "") + "…" }
	switch {
	case len(r.Results) > max(r.Untold, 1):
		r.Results = r.Results[1:]
	case long >= 0:
		r.Results = slices.Clone(r.Results)
		if r.Results[long] == r.Trouble {
			r.Trouble.Reason = halve(r.Trouble.Reason)
		}
		r.Results[long].Reason = halve(r.Results[long].Reason)
	case len(r.Trouble.Reason) > shortReason:
		r.Trouble.Reason = halve(r.Trouble.Reason)
	case len(r.Results) > 1:
		r.Results, r.Untold = r.Results[1:], r.Untold-1
	default:
		return false
	}
	return true
}

// end gives the open run its result.
func (r *Record) end(now policy.Time, result Result) {
	result.Run, result.Ended, r.Run = r.Run, now, Run{}
	r.add(result)
}

func (r *Record) hasRun() bool { return r.Run.Due != 0 }

// isAhead reports whether a wrong clock has used up times that are still to come.
func (r *Record) isAhead(now policy.Time) bool { return r.Due.Sub(now) > Grace }
