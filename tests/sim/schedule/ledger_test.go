package schedule

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/job"
)

// ledger has what a user could see since the last first start, edit or restore: the runs and the history.
type ledger struct {
	since             policy.Time
	starts, successes map[policy.Time]bool
	reports           [][2]policy.Time // from, until
	restoredNext      policy.Time      // of an old copy in which a wrong clock has used up the future; otherwise 0
}

func newLedger(since policy.Time) ledger {
	return ledger{since: since, starts: map[policy.Time]bool{}, successes: map[policy.Time]bool{}}
}

func (w *world) started(o *owner, s job.Start) {
	r := s.Run
	w.counts["runs"]++
	switch late := w.facts(o).Now.Sub(r.Due); {
	case o != w.owner || o.endsAt != 0:
		w.fail("overlap", "%+v starts beside another run, or without a lease", r)
	case o.held:
		w.fail("move", "%+v starts while the job is held", r)
	case o.awaits != "":
		w.fail("after", "%+v starts although %s", r, o.awaits)
	case s.Try > 1 && (r != o.run || o.failed != s.Try-1 || s.Try > retries+1):
		w.fail("retry", "%+v gets try %d, and this owner has seen try %d of %+v fail", r, s.Try, o.failed, o.run)
	case s.Try > 1:
		w.counts["retries"]++
		return
	case r.Triggered:
		return
	case w.starts[r.Due]:
		w.fail("twice", "%v starts again", r.Due.UTC())
	case r.Due <= w.since:
		w.fail("surprise", "a first start, an edit or a restore has fired %v", r.Due.UTC())
	case w.plan.Next(r.Due-1) != r.Due, r.Began < r.Due, late > w.plan.LatestStart(), w.plan.Next(r.Due) <= r.Began:
		w.fail("wrong time", "%v starts after %v, with %v", r.Due.UTC(), late, w.plan.Schedule)
	}
	w.starts[r.Due] = true
}

var dueTimes = regexp.MustCompile(`^the runs? due (?:at|from) (\S+)(?: to (\S+))?`)

func (w *world) reported(e audit.Event) {
	w.counts[string(e.Type)]++
	if w.restoredNext != 0 && strings.HasPrefix(e.Detail, "nothing runs before "+w.restoredNext.Format(time.RFC3339)) {
		w.reports = append(w.reports, [2]policy.Time{w.since, w.restoredNext - 1})
	}
	m := dueTimes.FindStringSubmatch(e.Detail)
	if m == nil || e.Type == audit.JobOverdue || e.Type == audit.JobRecovered {
		return
	}
	from, _ := time.Parse(time.RFC3339, m[1])
	until, _ := time.Parse(time.RFC3339, m[2])
	w.reports = append(w.reports, [2]policy.Time{policy.TimeOf(from), max(policy.TimeOf(from), policy.TimeOf(until))})
}

// audit checks all due times. Those after calmSince must have succeeded.
func (w *world) audit(calmSince policy.Time) {
	for due := w.plan.Next(w.since); due < w.now.Add(-time.Minute); due = w.plan.Next(due) {
		w.counts["due times"]++
		switch {
		case w.successes[due]:
		case due > calmSince && !w.starts[due]: // a clock that was ahead may have started it in the storm
			w.fail("calm", "%v has not run", due.UTC())
		case !slices.ContainsFunc(w.reports, func(r [2]policy.Time) bool { return r[0] <= due && due <= r[1] }):
			w.fail("silence", "%v has neither succeeded, nor is it in the history", due.UTC())
		}
	}
}
