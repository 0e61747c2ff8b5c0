package schedule

import (
	"flag"
	"maps"
	"math/rand/v2"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/job/calendar"
)

var (
	years = flag.Uint64("years", 1, "how many years to simulate; each has a seed of its own")
	from  = flag.Uint64("from", 1, "the first seed")
)

const day, year = 24 * time.Hour, 365 * 24 * time.Hour

var schedules = []policy.Schedule{
	{Cron: "* * * * *"},
	{Cron: "*/10 * * * *", Zone: "Australia/Lord_Howe", CatchUp: policy.Duration(time.Minute)},
	{Cron: "17 * * * *", Zone: "America/New_York"},
	{Cron: "30 2 * * *", Zone: "Europe/Berlin", CatchUp: policy.Duration(2 * day)},
	{Cron: "5,6,7 0-12 * * *", CatchUp: policy.Duration(5 * time.Minute)},
}

func TestYear(t *testing.T) {
	counts := map[string]int{}
	for seed := *from; seed < *from+*years; seed++ {
		w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, seed: seed, counts: counts}
		w.now = policy.TimeOf(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))
		w.edit()
		w.replaceBucket(nil)
		for end := w.now.Add(year); w.now < end; {
			w.week()
		}
	}
	t.Log(counts)
}

// week has a storm and a calm. It ends with a change that must fire nothing.
func (w *world) week() {
	w.ledger = newLedger(w.now)
	if r := w.stored().Record; r != nil && r.Due > w.now {
		w.restoredNext = r.Next
	}
	w.live(time.Second)
	w.stormy = true
	w.live(5 * day)
	old := w.stored().Record

	w.stormy, w.skews = false, [3]time.Duration{}
	w.live(6 * time.Hour)
	maps.DeleteFunc(w.starts, func(due policy.Time, _ bool) bool { return due > w.now }) // a reset frees them
	w.owner.Reset(w.facts(w.owner))
	w.liveUntilRest(time.Hour)
	calmSince := w.now
	w.costsOnlyItsRuns(day)
	w.failOverAtDueTime()
	w.audit(calmSince)
	if r := w.stored().Record; r.Trouble.Outcome != "" {
		w.fail("calm", "the record still has %v", r.Trouble)
	}

	switch w.IntN(4) {
	case 0:
		w.replaceBucket(nil)
	case 1:
		w.replaceBucket(old)
	case 2:
		w.replaceOwner(0)
		fallthrough
	default:
		w.edit()
	}
}

// liveUntilRest ends 45 s after a full minute, when no short run is under way.
func (w *world) liveUntilRest(d time.Duration) {
	w.live(d + 45*time.Second - time.Duration(w.now%60_000)*time.Millisecond)
}

func (w *world) costsOnlyItsRuns(d time.Duration) {
	before := w.counts["writes"] - 2*w.counts["runs"]
	w.liveUntilRest(d)
	if more := w.counts["writes"] - 2*w.counts["runs"] - before; more != 0 {
		w.fail("cost", "%d writes beside the two of each run", more)
	}
}

func (w *world) failOverAtDueTime() {
	w.live(w.plan.Next(w.now).Sub(w.now) - time.Second)
	w.replaceOwner(5 * time.Second)
	w.liveUntilRest(20 * time.Minute)
}

func (w *world) edit() {
	s := schedules[w.IntN(len(schedules))]
	c, err := calendar.New(s.Cron, s.Zone, time.LoadLocation)
	if err != nil {
		w.t.Fatal(err)
	}
	w.plan = job.Plan{Schedule: s, Next: func(after policy.Time) policy.Time { return policy.TimeOf(c.Next(after.UTC())) }}
}
