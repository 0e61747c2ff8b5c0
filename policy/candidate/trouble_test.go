package candidate

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

func failsCheck(s Stored, now policy.Time) bool {
	d := status.Document{Quorum: status.Quorum{OK: true}, Apps: Describe([]Stored{s}, now)}
	return explain.Check(&d).Level == explain.AppDown
}

func TestCrashLoop(t *testing.T) {
	for name, tt := range map[string]struct {
		job    Job
		before int
		gap    time.Duration
		last   Outcome
		want   bool
	}{
		"second crash":           {before: 1, last: Failed},
		"third crash":            {before: 2, last: Failed, want: true},
		"failed start":           {before: 2, want: true},
		"crash after a long run": {before: 9, gap: crashGap, last: Failed},
		"requested stop":         {before: 9, last: Interrupted},
		"success":                {before: 9, last: Succeeded},
		"lost lease":             {before: 2, last: Killed},
		"lost lease in a loop":   {before: 3, last: Killed, want: true},
		"retry of a job":         {job: Job{Once: true, Retry: 9}, before: 2, last: Failed},
	} {
		s := ended(time.Second, tt.last)
		s.Record.Crashes = crashes{Count: tt.before, At: s.Record.Since.Add(-tt.gap)}
		m, _ := play(tt.job, looked(s))
		if m.claim == nil {
			t.Fatalf("%s: no claim", name)
		}
		next := Stored{Record: m.renewal()}
		if got, later := failsCheck(next, today), failsCheck(next, today.Add(crashGap)); got != tt.want || later {
			t.Errorf("%s: the check fails now: %v, and later: %v", name, got, later)
		}
	}
}

func TestMissingProgramCountsOnlyIfTheJobWasDue(t *testing.T) {
	job := Job{Skip: true, Window: time.Minute}
	for i, s := range []Stored{{}, owned(0), owned(2 * lease), owned(time.Hour), ended(time.Second, Succeeded), ended(time.Second, ""), ended(time.Hour, Succeeded)} {
		if m, said := play(job, looked(s)); job.Skips(s) != (m.ending != nil) {
			t.Errorf("%d: Skips is %v, but a candidate says %q", i, job.Skips(s), said)
		}
	}
	s := ended(2*shownFor, Succeeded)
	if s.Forgotten, s.Missing = true, (&Missing{Name: "job", Node: "a@x"}); !failsCheck(s, today) {
		t.Error("an old, forgotten run hides the failure")
	}
	if s.Record.Claim = "later"; failsCheck(s, today) {
		t.Error("the failure outlasts a later run")
	}
}
