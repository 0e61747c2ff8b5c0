package job

import (
	"errors"
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// Timer decides for one instance of a job. The caller asks Next, carries out the step, and asks again.
type Timer struct {
	app  policy.App
	self node.Name

	record  Record // once adopted, it is the truth, and the store follows it
	rev     policy.Revision
	store   storeState
	adopted bool // a write has shown that record follows from the newest stored one

	running     bool   // the record's run has started
	lateBecause string // why a due time would have had to wait until now
	told        int    // this many of the record's untold results are on their way to the history
	overdue     policy.Time
}

type storeState int

const (
	unread storeState = iota
	unsaved
	saved
)

// NewTimer returns the timer of a new instance.
func NewTimer(app policy.App, self node.Name) *Timer {
	return &Timer{app: app, self: self, lateBecause: "the job was stopped, or had no node"}
}

// Facts are what the caller knows at one moment.
type Facts struct {
	Now      policy.Time
	Plan     Plan
	HasLease bool   // the node is within its deadline. Check that anew for each step
	Held     bool   // the job stops or moves, so no new run may start
	AllTold  bool   // the history has all events of earlier steps
	Bar      string // why no run may mount the job's disks, and what to do; empty: they are free
}

func (f Facts) allowRun() bool { return !f.Held && f.Bar == "" }

// Step is one of Read, Write, Start, Tell and Wait.
type Step interface{ step() }

type (
	// Read asks for the record. Give a result to Timer.Found.
	Read struct{}
	// Write is a compare-and-set. Give its result to Timer.Wrote.
	Write struct {
		Record Record
		Expect policy.Revision
	}
	// Start starts a run. Give its result to Timer.Ended when nothing of it is left.
	Start struct{ Run Run }
	// Tell adds an event to the history.
	Tell struct{ Event audit.Event }
	// Wait says that nothing is to do for a while, unless the Facts change.
	Wait struct {
		For     time.Duration
		Idle    bool // no run is under way, and the store has all results
		AllTold bool // the history has them too
	}
)

func (Read) step()  {}
func (Write) step() {}
func (Start) step() {}
func (Tell) step()  {}
func (Wait) step()  {}

// soon is the pause while the timer waits for the lease or the history.
const soon = 100 * time.Millisecond

// Next returns the next step.
func (t *Timer) Next(f Facts) Step {
	if !f.HasLease { // what was read may be a successor's record
		return Wait{For: soon}
	}
	if t.store == saved {
		t.update(f)
	}
	r := &t.record
	switch {
	case t.store == unread:
		return Read{}
	case t.store == unsaved:
		return Write{*r, t.rev}
	case r.hasRun() && !t.running:
		t.running = true
		return Start{r.Run}
	}
	if kind, text := t.news(f); kind != "" {
		return Tell{audit.Event{Type: kind, App: t.app, Node: t.self, Detail: text, Warning: true}}
	}
	w := Wait{For: r.Next.Sub(f.Now), Idle: !t.running, AllTold: r.Untold == 0}
	if !w.AllTold {
		w.For = soon
	} else if w.For <= 0 {
		w.For = Grace
	}
	return w
}

const earlierRun = "an earlier run was still under way"

// update makes the next change of the record, if one is due.
func (t *Timer) update(f Facts) {
	switch r := &t.record; {
	case r.hasRun() && !t.running:
		if f.allowRun() && f.Now.Sub(r.Run.Due) <= f.Plan.LatestStart() {
			return
		}
		if !r.Run.Triggered { // it has certainly not started, so it is due again
			r.Due, r.Next = r.Run.Due-1, r.Run.Due
		}
		r.Run = Run{}
	case r.Schedule != f.Plan.line():
		r.startOver(f.Plan, f.Now, t.self, "the schedule was changed")
	case r.Next <= f.Now && !t.running && f.allowRun():
		r.catchUp(f.Plan, f.Now, t.self, t.lateBecause)
	case t.told > 0 && f.AllTold:
		r.Untold, t.told = r.Untold-t.told, 0
	case t.running:
		t.lateBecause = earlierRun
		return
	case f.Held:
		t.lateBecause = "the job was about to move"
		return
	case f.Bar != "":
		t.lateBecause = "somebody else was using its disk"
		return
	default:
		t.lateBecause = "the node was held up, or its clock has jumped"
		return
	}
	t.changed()
}

func (t *Timer) changed() {
	t.store = min(t.store, unsaved)
	t.told = min(t.told, resultsMax-1) // a new result may have pushed out one that was told
}

var eventOf = map[Outcome]audit.EventType{Failed: audit.JobFailed, Interrupted: audit.JobInterrupted, Missed: audit.JobMissed}

// news returns the next event that the history lacks, if any.
func (t *Timer) news(f Facts) (audit.EventType, string) {
	r := &t.record
	for t.told < r.Untold {
		result := r.Results[len(r.Results)-r.Untold+t.told]
		if t.told++; eventOf[result.Outcome] != "" {
			return eventOf[result.Outcome], result.String()
		}
	}
	switch {
	case t.overdue == r.Next:
	case t.running && f.Now.Sub(r.Next) > Grace:
		t.overdue = r.Next
		return audit.JobOverdue, fmt.Sprintf("the run due at %s waits, because %s is still under way. To end that one, run: regent restart %s", stamp(r.Next), r.Run.name(), t.app)
	case f.Bar != "" && r.Next <= f.Now:
		t.overdue = r.Next
		return audit.JobOverdue, fmt.Sprintf("the run due at %s waits: %s", stamp(r.Next), f.Bar)
	case r.isAhead(f.Now):
		t.overdue = r.Next
		return audit.JobOverdue, fmt.Sprintf("nothing runs before %s, because a clock was ahead, or this node's clock is behind. Correct the clocks, then run: regent reset %s", stamp(r.Next), t.app)
	}
	return "", ""
}

// Found takes the result of a Read. A new instance writes the record before it relies on it: the answer may be old, and
// a write of its predecessor may still be on its way.
func (t *Timer) Found(f Facts, s Stored) {
	r := &t.record
	if t.rev, t.store = s.Rev, unsaved; !t.adopted {
		if *r = (Record{App: t.app}); s.Record != nil {
			*r = *s.Record
		}
		if n := len(r.Results); n > 0 && r.Results[n-1].Began != 0 && r.Results[n-1].Ended > r.Next {
			t.lateBecause = earlierRun
		}
		if s.Damaged {
			r.add(Result{Run: Run{Due: f.Now, Node: t.self}, Outcome: Missed, Ended: f.Now, Reason: "the job's record was damaged, so nobody knows which times until then have run"})
		}
		if r.hasRun() {
			r.end(f.Now, Result{Outcome: Interrupted, Reason: fmt.Sprintf("%s has lost the job before it could store a result", r.Run.Node)})
		}
		if r.Bucket != s.Bucket {
			r.startOver(f.Plan, f.Now, t.self, "the store was replaced, so nobody knows whether they have run")
		} else if r.Schedule == f.Plan.line() {
			r.useUp(f.Plan, r.Due) // the rules of the zone may have changed
		}
	}
	r.Bucket = s.Bucket
}

// Wrote takes the result of a Write: the new revision, or 0 unless the store has confirmed it.
func (t *Timer) Wrote(rev policy.Revision) {
	if t.store = unread; rev != 0 {
		t.rev, t.store, t.adopted = rev, saved, true
	}
}

// Compare takes the record as the node has seen it some seconds after the last Write, or nil. If the store has lost
// that write, the timer repeats it.
func (t *Timer) Compare(seen *Record) {
	if seen == nil || seen.Due != t.record.Due || seen.Run != t.record.Run {
		t.store = unread
	}
}

// Ended takes the Outcome, Status and Reason of the run, and returns the whole result.
func (t *Timer) Ended(now policy.Time, result Result) Result {
	r := &t.record
	r.end(now, result)
	t.running = false
	t.changed()
	return r.Results[len(r.Results)-1]
}

// Trigger asks for a run beside the schedule. It uses up no due time.
func (t *Timer) Trigger(f Facts) error {
	switch r := &t.record; {
	case r.hasRun():
		return fmt.Errorf("%s is still under way. Wait for it, or end it with: regent restart %s", r.Run.name(), t.app)
	case f.Held:
		return errors.New("the job stops or moves. Try again in a moment")
	case f.Bar != "":
		return errors.New(f.Bar)
	case t.store != saved || !f.HasLease:
		return errors.New("the store does not answer. See: regent status")
	}
	t.record.Run = Run{Due: f.Now, Node: t.self, Began: f.Now, Triggered: true}
	t.changed()
	return nil
}

// Reset forgets the last bad result. It also frees the times that a wrong clock has used up. Those that have
// run may run again, unless the record still has their results.
func (t *Timer) Reset(f Facts) {
	r := &t.record
	if r.Trouble = (Result{}); r.isAhead(f.Now) {
		r.Due, r.Next = f.Now, f.Plan.Next(f.Now)
	}
	t.changed()
}
