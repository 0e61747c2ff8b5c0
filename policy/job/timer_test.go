package job

import (
	"slices"
	"testing"

	"github.com/regent/regent/policy"
)

// The simulated year in tests/sim/schedule covers the other rules.

const hour policy.Time = 3600_000

func at(now policy.Time) Facts {
	next := func(after policy.Time) policy.Time { return (after/hour + 1) * hour }
	return Facts{Now: now, Plan: Plan{policy.Schedule{Cron: "@hourly"}, next}, HasLease: true, AllTold: true}
}

// settle takes all steps of one moment, in which each run succeeds. It returns the due times that have started.
func settle(t *Timer, now policy.Time, found Stored) (started []policy.Time) {
	for {
		switch s := t.Next(at(now)).(type) {
		case Read:
			t.Found(at(now), found)
		case Write:
			t.Wrote(s.Expect + 1)
		case Start:
			started = append(started, s.Run.Due)
			t.Ended(now, Result{Outcome: Succeeded})
		case Wait:
			return started
		}
	}
}

func TestResetAfterAWrongClockRepeatsNoRun(t *testing.T) {
	timer := NewTimer("report", "n@h")
	settle(timer, hour+1, Stored{Bucket: "b"})
	started := settle(timer, 3*hour, Stored{})
	timer.Reset(at(hour + 2))
	for now := 2 * hour; now <= 4*hour; now += hour {
		started = append(started, settle(timer, now, Stored{})...)
	}
	if want := []policy.Time{3 * hour, 2 * hour, 4 * hour}; !slices.Equal(started, want) {
		t.Errorf("started %v, want %v", started, want)
	}
}

func TestWhatANewOwnerFinds(t *testing.T) {
	old := Record{Bucket: "b", Schedule: "@hourly UTC", Due: hour, Next: 2 * hour}
	open := old
	open.Run = Run{Due: hour, Began: hour}
	for name, c := range map[string]struct {
		found   Stored
		runs    int
		trouble Outcome
	}{
		"nothing":          {Stored{Bucket: "b"}, 0, ""},
		"a record":         {Stored{Bucket: "b", Record: &old}, 1, ""},
		"an open run":      {Stored{Bucket: "b", Record: &open}, 1, Interrupted},
		"a restored copy":  {Stored{Bucket: "c", Record: &old}, 0, Missed},
		"a damaged record": {Stored{Bucket: "b", Damaged: true}, 0, Missed},
	} {
		timer := NewTimer("report", "n@h")
		if started := settle(timer, 2*hour+1, c.found); len(started) != c.runs || timer.record.Trouble.Outcome != c.trouble {
			t.Errorf("%s: started %v, and the trouble is %+v", name, started, timer.record.Trouble)
		}
	}
}
