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

	running     bool // the record's run has started, or a run that has its result is still alive
	tries       tries
	lateBecause string // why a due time would have had to wait until now
	told        int    // this many of the record's untold results are on their way to the history

	overdue, overdueAlert policy.Time // the last due time that was reported as overdue; when people were told of one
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
	Awaits   string // what else a run lacks now, such as an app in "after"; empty: nothing
	Retry    Retry

	NoCommands bool // the job has no node, so no advice may name a command for it
}

func (f Facts) allowRun() bool { return !f.Held && f.Bar == "" && f.Awaits == "" }

// Step is one of Read, Write, Start, GaveUp, Tell and Wait.
type Step interface{ step() }

type (
	// Read asks for the record. Give a result to Timer.Found.
	Read struct{}
	// Write is a compare-and-set. Give its result to Timer.Wrote.
	Write struct {
		Record Record
		Expect policy.Revision
	}
	// Start starts a run. Give its result to Timer.TryAgain or Timer.Ended when nothing of it is left.
	Start struct {
		Run Run
		Try int // the first is 1
	}
	// GaveUp says that a run has ended while it waited for its next try.
	GaveUp struct{ Result Result }
	// Tell adds an event to the history.
	Tell struct{ Event audit.Event }
	// Wait says that nothing is to do for a while, unless the Facts change.
	Wait struct {
		For     time.Duration
		Saved   bool // the store has all changes of the record
		Idle    bool // no run is under way, and the store has all results
		AllTold bool // the history has them too
	}
)

func (Read) step()   {}
func (Write) step()  {}
func (Start) step()  {}
func (GaveUp) step() {}
func (Tell) step()   {}
func (Wait) step()   {}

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
		t.running, t.tries = true, tries{begun: 1}
		return Start{r.Run, 1}
	}
	if step := t.retry(f); step != nil {
		return step
	}
	if e := t.news(f); e.Type != "" {
		e.App, e.Node, e.Warning = t.app, t.self, e.Type != audit.JobRecovered
		return Tell{e}
	}
	w := Wait{For: r.Next.Sub(f.Now), Saved: true, Idle: !t.running, AllTold: r.Untold == 0}
	if !w.AllTold {
		w.For = soon
	} else if w.For <= 0 {
		w.For = Grace
	}
	if t.tries.pauses() && !t.tries.isDue(f.Now) {
		w.For = min(w.For, t.tries.at.Sub(f.Now))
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
	case f.Awaits != "":
		t.lateBecause = "it had to wait, because " + f.Awaits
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
func (t *Timer) news(f Facts) audit.Event {
	r := &t.record
	for t.told < r.Untold {
		result := r.Results[len(r.Results)-r.Untold+t.told]
		if t.told++; result.Recovers {
			return audit.Event{Type: audit.JobRecovered, Detail: result.String()}
		} else if eventOf[result.Outcome] != "" {
			return audit.Event{Type: eventOf[result.Outcome], Detail: result.String(), Repeat: result.Repeat}
		}
	}
	why := t.whyOverdue(f)
	if why == "" || t.overdue == r.Next {
		return audit.Event{}
	}
	e := audit.Event{Type: audit.JobOverdue, Detail: why, Repeat: isRecent(t.overdueAlert, f.Now) && r.Trouble.Outcome != ""}
	if t.overdue = r.Next; !e.Repeat {
		t.overdueAlert = f.Now
	}
	return e
}

// whyOverdue returns "" unless the next due time waits for something that people should know of.
func (t *Timer) whyOverdue(f Facts) string {
	switch r, late := &t.record, f.Now.Sub(t.record.Next) > Grace; {
	case t.running && late && !r.hasRun():
		return fmt.Sprintf("the run due at %s waits, because a process of an earlier run can't be killed. See: regent why %s", stamp(r.Next), t.app)
	case t.running && late && f.NoCommands:
		return fmt.Sprintf("the run due at %s waits, because %s is still under way. To end that one, stop %s", stamp(r.Next), r.Run.Name(), t.self)
	case t.running && late:
		return fmt.Sprintf("the run due at %s waits, because %s is still under way. To end that one, run: regent restart %s", stamp(r.Next), r.Run.Name(), t.app)
	case f.Bar != "" && r.Next <= f.Now:
		return fmt.Sprintf("the run due at %s waits: %s", stamp(r.Next), f.Bar)
	case f.Awaits != "" && late:
		return fmt.Sprintf("the run due at %s waits, because %s", stamp(r.Next), f.Awaits)
	case r.isAhead(f.Now) && f.NoCommands:
		return fmt.Sprintf("nothing runs before %s, because a clock was ahead, or the clock of %s is behind. Correct the clocks", stamp(r.Next), t.self)
	case r.isAhead(f.Now):
		return fmt.Sprintf("nothing runs before %s, because a clock was ahead, or this node's clock is behind. Correct the clocks, then run: regent reset %s", stamp(r.Next), t.app)
	}
	return ""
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

// TooLarge follows Wrote if the record exceeds the size of a message. It reports whether the next Write is smaller.
func (t *Timer) TooLarge() bool {
	untold := t.record.Untold
	if !t.record.shrink() {
		return false
	}
	t.store, t.told = unsaved, max(t.told-(untold-t.record.Untold), 0) // it has certainly not been written
	return true
}

// Compare takes the record as the node has seen it some seconds after the last Write, or nil. If the store has lost
// that write, the timer repeats it.
func (t *Timer) Compare(seen *Record) {
	if seen == nil || seen.Due != t.record.Due || seen.Run != t.record.Run {
		t.store = unread
	}
}

// Ended takes the Outcome, Status and Reason of the run, and returns the whole result. After Stuck, the run keeps that result.
func (t *Timer) Ended(now policy.Time, result Result) Result {
	r := &t.record
	if r.hasRun() {
		t.conclude(now, result)
	}
	t.running = false
	return r.Results[len(r.Results)-1]
}

// Stuck gives a run that can't be killed its result at once, and people hear of it. No run starts before Ended.
func (t *Timer) Stuck(now policy.Time, result Result) {
	if t.record.hasRun() {
		t.record.Alerts = nil
		t.conclude(now, result)
	}
}

func (t *Timer) conclude(now policy.Time, result Result) {
	if t.tries.begun > 1 {
		result.Tries = t.tries.begun
	}
	t.record.end(now, result)
	t.tries = tries{}
	t.changed()
}

// Trigger asks for a run beside the schedule. It uses up no due time.
func (t *Timer) Trigger(f Facts) error {
	switch r := &t.record; {
	case r.hasRun():
		return fmt.Errorf("%s is still under way. Wait for it, or end it with: regent restart %s", r.Run.Name(), t.app)
	case t.running:
		return fmt.Errorf("a process of an earlier run can't be killed. See: regent why %s", t.app)
	case f.Held:
		return errors.New("the job stops or moves. Try again in a moment")
	case f.Bar != "":
		return errors.New(f.Bar)
	case f.Awaits != "":
		return fmt.Errorf("no run can start, because %s", f.Awaits)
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
	if r.Trouble, r.Alerts = (Result{}), nil; r.isAhead(f.Now) {
		r.Due, r.Next = f.Now, f.Plan.Next(f.Now)
	}
	t.changed()
}
