package jobs

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/stamp"
	"github.com/regent/regent/policy/status"
)

// attempt is one run of a job.
type attempt struct {
	*run.Instance
	verdict  atomic.Pointer[job.Result] // set if the node has stopped it
	wasStuck atomic.Bool
	steered  chan struct{}
}

// launch starts a run. Its timeout and a stop reach it even while the job waits for the store.
func (j *instance) launch(r job.Run) {
	s := j.start
	s.Due, s.StartType, s.From = r.Due.UTC(), policy.StartNormal, ""
	a := &attempt{Instance: j.body.Start(s), steered: make(chan struct{}, 1)}
	j.current = a
	j.last.Store(a)
	if cause := j.self.Killed(); cause != nil { // the kill may have found the previous run
		a.Kill(cause)
	}
	go a.supervise(j)
}

// supervise follows the present timeout, so that an edit can end a run that hangs.
func (a *attempt) supervise(j *instance) {
	for began, ending := time.Now(), j.ending.Done(); ; {
		var timedOut <-chan time.Time
		timeout := time.Duration(j.order.Load().Schedule.Timeout)
		if timeout > 0 && a.verdict.Load() == nil {
			timedOut = time.After(timeout - time.Since(began))
		}
		select {
		case <-a.steered:
		case <-a.Done():
			return
		case pid := <-a.Stuck():
			a.wasStuck.Store(true)
			j.self.MarkStuck(pid)
		case <-timedOut:
			a.stop(job.Failed, fmt.Sprintf("it has not ended within its timeout (%v)", timeout))
		case <-ending:
			ending = nil
			a.stop(job.Interrupted, "the job was stopped on "+string(j.start.Node)+", or a move could not wait for it")
		}
	}
}

func (a *attempt) stop(outcome job.Outcome, why string) {
	a.verdict.CompareAndSwap(nil, &job.Result{Outcome: outcome, Reason: why})
	a.Stop()
}

// reasonMax limits the bytes of a reason, because each status has ten of them.
const reasonMax = 512

// judge returns the result of a run that is done. A run that the node has stopped is no success, whatever its exit status.
func (a *attempt) judge() job.Result {
	e := a.Result()
	r := job.Result{Outcome: job.Failed, Status: e.Status, Reason: e.Text()}
	switch verdict, byItself := a.verdict.Load(), e.Cause.Kind != ""; {
	case verdict != nil && !byItself:
		r = *verdict
	case !e.Started:
		r.Reason = "it could not start: " + r.Reason
	case !e.Normal, e.Cause.Kind == status.ExitBackground:
	case e.CleanupErr != nil:
		r.Reason = "its cleanup has failed: " + e.CleanupErr.Error()
	default:
		r.Outcome, r.Reason = job.Succeeded, ""
	}
	r.Reason = strings.ToValidUTF8(r.Reason[:min(len(r.Reason), reasonMax)], "")
	return r
}

// conclude handles the end of a run. The job stays here, unless this machine is to blame: the rules for apps then move it.
func (j *instance) conclude() {
	a, e := j.current, j.current.Result()
	j.current, j.result.CleanupErr = nil, e.CleanupErr
	r := j.timer.Ended(policy.TimeOf(time.Now()), a.judge())
	if r.Outcome == job.Succeeded {
		j.log.Info(r.String(), "took", r.Ended.Sub(r.Began))
	}
	if j.ending.Err() != nil {
		j.result.StopErr = e.StopErr
	} else if e.CleanupErr != nil || a.wasStuck.Load() || !e.Started && j.problem() != nil {
		j.result.Normal, j.result.Status, j.result.Reason = false, e.Status, r.String()
		j.quit()
	} else if errors.Is(e.Err, stamp.ErrRefused) && !j.InGroup(j.start.App) {
		j.result.Normal, j.result.Err, j.result.Reason = false, e.Err, r.String()
		j.quit()
	}
}

// handCleanupTo waits until a killed run is gone, and makes its cleanup that of the job. A node without a lease must know
// when that cleanup no longer needs it.
func (a *attempt) handCleanupTo(self *run.Instance) {
	<-a.Gone()
	_ = self.ArrangeCleanup(a, run.Start{})
}

// Arrange implements run.Cleanup.
func (a *attempt) Arrange(self *run.Instance, _ run.Start) (func() error, error) {
	return func() error {
		<-a.Detached()
		self.MarkDetached()
		return a.Result().CleanupErr
	}, nil
}

// Retry implements run.Cleanup. The node retries with the app's own Cleanup.
func (a *attempt) Retry() error { return a.Result().CleanupErr }
