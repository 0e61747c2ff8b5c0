package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
)

type world struct {
	*rand.Rand
	ledger

	t      *testing.T
	seed   uint64
	now    policy.Time
	plan   job.Plan
	stormy bool
	counts map[string]int

	skews  [3]time.Duration // of the nodes' clocks
	owner  *owner
	zombie *owner // has lost its lease, and still takes steps

	bucket   policy.Identity
	versions []job.Stored // the newest one last
	late     []job.Write  // still on their way
}

// owner is one instance of the job.
type owner struct {
	*job.Timer
	node   int
	held   bool
	awaits string // what the runs lack
	failed int    // the number of the run's last try, if that has failed
	run    job.Run
	try    int
	endsAt policy.Time // 0: no run is under way
	events []audit.Event
}

func (w *world) fail(rule, format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d at %v: %s: %s", w.seed, w.now.Format(time.RFC3339), rule, fmt.Sprintf(format, args...))
}

func (w *world) happens(fault string, oneIn int) bool {
	if !w.stormy || w.IntN(oneIn) > 0 {
		return false
	}
	w.counts[fault]++
	return true
}

// upTo returns a duration that is mostly much shorter than the limit.
func (w *world) upTo(limit time.Duration) time.Duration {
	return time.Millisecond + time.Duration(w.Int64N(int64(limit)))>>w.IntN(14)
}

const retries = 2

func (w *world) facts(o *owner) job.Facts {
	return job.Facts{Now: w.now.Add(w.skews[o.node]), Plan: w.plan, HasLease: o == w.owner, Held: o.held, AllTold: len(o.events) == 0,
		Awaits: o.awaits, Retry: job.Retry{Max: retries, Backoff: 10 * time.Second}}
}

// replaceOwner kills the run, and loses the events that the history does not have yet.
func (w *world) replaceOwner(after time.Duration) {
	n := w.IntN(len(w.skews))
	w.now, w.zombie = w.now.Add(after), w.owner
	w.owner = &owner{Timer: job.NewTimer("report", node.Name(fmt.Sprint("n", n, "@h"))), node: n}
}

func (w *world) live(d time.Duration) {
	for end := w.now.Add(d); w.now < end; {
		w.disturb()
		if w.zombie != nil {
			w.step(w.zombie)
		}
		o := w.owner
		if len(o.events) > 0 && !w.happens("the history is slow", 2) {
			for _, e := range o.events {
				w.reported(e)
			}
			o.events = nil
		}
		if o.endsAt != 0 && o.endsAt <= w.now {
			w.endRun(o)
		}
		pause := min(w.step(o), end.Sub(w.now))
		if o.endsAt != 0 {
			pause = min(pause, o.endsAt.Sub(w.now))
		}
		w.now = w.now.Add(max(pause, time.Millisecond))
	}
}

// disturb runs between any two steps, so most faults fall around the due times.
func (w *world) disturb() {
	switch o := w.owner; {
	case w.happens("the owner dies", 30):
		w.replaceOwner(w.upTo(6 * time.Hour))
	case w.happens("a move begins or is called off", 60):
		o.held = !o.held
	case !w.stormy:
		o.awaits = ""
	case w.happens("an app in after stops or starts", 200), o.awaits != "" && w.happens("it starts", 10):
		o.awaits = map[string]string{"": "db does not run"}[o.awaits]
	case w.happens("a clock steps", 100):
		w.skews[w.IntN(len(w.skews))] = w.upTo(6*time.Hour) - 3*time.Hour
	case w.happens("a clock is years off", 20000):
		w.skews[w.IntN(len(w.skews))] = time.Duration(w.IntN(21)-10) * year
	case w.happens("a trigger", 100):
		_ = o.Trigger(w.facts(o))
	case len(w.late) > 0 && w.happens("a write arrives late", 3):
		w.compareAndSet(w.late[0])
		w.late = w.late[1:]
	}
}

// step returns how long the owner has nothing to do.
func (w *world) step(o *owner) time.Duration {
	switch s := o.Next(w.facts(o)).(type) {
	case job.Read:
		found := w.stored()
		if w.happens("an old record is read", 3) {
			found = w.versions[w.IntN(len(w.versions))]
		}
		o.Found(w.facts(o), found)
	case job.Write:
		w.counts["writes"]++
		o.Wrote(w.write(s))
	case job.Start:
		w.started(o, s)
		o.try, o.failed = s.Try, 0
		if o.run, o.endsAt = s.Run, w.now.Add(w.upTo(30*time.Second)); w.happens("a long run", 10) {
			o.endsAt = w.now.Add(w.upTo(5 * time.Hour))
		}
	case job.Tell:
		o.events = append(o.events, s.Event)
	case job.Wait:
		if o != w.owner || !o.held || !s.Idle {
			return s.For
		}
		if o.endsAt != 0 || w.stored().Record.Run.Due != 0 {
			w.fail("move", "the job is idle during %+v", o.run)
		}
		w.replaceOwner(w.upTo(time.Second))
	}
	return 0
}

func (w *world) endRun(o *owner) {
	outcome := job.Succeeded
	if w.happens("a run fails", 10) || o.try > 1 && w.happens("it fails again", 2) {
		outcome = job.Failed
	} else if w.happens("a run is ended", 30) {
		outcome = job.Interrupted
	} else if !o.run.Triggered {
		w.successes[o.run.Due] = true
	}
	if o.endsAt = 0; outcome == job.Failed {
		o.failed = o.try
	}
	if _, again := o.TryAgain(w.facts(o), job.Result{Outcome: outcome}); !again {
		o.Ended(w.facts(o).Now, job.Result{Outcome: outcome})
	}
}

func (w *world) stored() job.Stored { return w.versions[len(w.versions)-1] }

func (w *world) write(s job.Write) policy.Revision {
	if w.happens("a write is delayed", 10) {
		w.late, w.now = append(w.late, s), w.now.Add(w.upTo(10*time.Minute))
		return 0
	}
	if rev := w.compareAndSet(s); !w.happens("an answer is lost", 10) {
		return rev
	}
	return 0
}

func (w *world) compareAndSet(s job.Write) policy.Revision {
	if s.Expect != w.stored().Rev {
		return 0
	}
	s.Record.Results = slices.Clone(s.Record.Results)
	w.versions = append(w.versions[max(0, len(w.versions)-6):], job.Stored{Record: &s.Record, Rev: s.Expect + 1, Bucket: w.bucket})
	return s.Expect + 1
}

// replaceBucket is a first start or a restore if old is nil, and otherwise a recovery from an old copy.
func (w *world) replaceBucket(old *job.Record) {
	w.bucket, w.late = policy.Identity(fmt.Sprint("bucket-", w.now)), nil
	w.versions = []job.Stored{{Record: old, Rev: 1, Bucket: w.bucket}}
	w.replaceOwner(0)
}
