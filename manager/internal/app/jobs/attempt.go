package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

// attempt is one try of a run.
type attempt struct {
	*run.Instance
	verdict  atomic.Pointer[job.Result] // set if the node has stopped it
	stuckPID atomic.Int64               // of a process that has survived SIGKILL
	steered  chan struct{}
}

// launch starts a run. Its timeout and a stop reach it even while the job waits for the store.
func (j *instance) launch(step job.Start) {
	s := j.start
	s.Due, s.StartType, s.From = step.Run.Due.UTC(), policy.StartNormal, ""
	if step.Try == 1 {
		j.Mark(s, policy.StreamBegin, step.Run.Name()+" begins")
	}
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
	var unfinished <-chan time.Time
	for began, ending := time.Now(), j.ending.Done(); ; {
		var timedOut <-chan time.Time
		order := j.order.Load()
		if order.Kill && a.PID() != 0 { // a killed run in Go that does not return at once would end the node
			a.stop(job.Interrupted, j.whyStopped())
			a.KillSlowStart(errors.New("its app can't wait for it"))
		}
		timeout := time.Duration(order.Schedule.Timeout)
		if timeout > 0 && a.verdict.Load() == nil {
			timedOut = time.After(timeout - time.Since(began))
		}
		select {
		case <-a.steered:
		case <-a.Done():
			return
		case pid := <-a.Stuck():
			a.stuckPID.Store(int64(pid))
			j.self.MarkStuck(pid)
			async.Offer(j.steered, struct{}{})
		case <-timedOut:
			a.stop(job.Failed, fmt.Sprintf("it has not ended within its timeout (%v)", timeout))
		case <-ending:
			ending = nil
			unfinished = time.After(j.timeToFinish())
		case <-unfinished:
			a.stop(job.Interrupted, j.whyStopped())
		}
	}
}

func (j *instance) timeToFinish() time.Duration {
	if j.self.Killed() != nil {
		return 0
	}
	return j.TimeToFinish()
}

func (j *instance) whyStopped() string {
	if cause := j.self.Killed(); cause != nil {
		return "it was killed: " + cause.Error()
	}
	return cmp.Or(j.order.Load().Stop, "the job was stopped on "+string(j.start.Node))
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
	r := job.Result{Outcome: job.Failed, Status: e.Status, Reason: e.Reason}
	switch verdict, byItself := a.verdict.Load(), e.Cause.Kind != ""; {
	case verdict != nil && !byItself:
		r = *verdict
	case !e.Started:
		r.Reason = "it could not start: " + r.Reason
	case !e.Normal, e.Cause.Kind == status.ExitBackground:
	case e.CleanupErr != nil:
		r.Reason = "its cleanup has failed: " + e.CleanupErr.Error()
	default:
		return job.Result{Outcome: job.Succeeded}
	}
	r.Reason = strings.ToValidUTF8(r.Reason[:min(len(r.Reason), reasonMax)], "")
	return r
}

// wasEnded reports whether somebody has asked the run to end, with SIGHUP, SIGINT or SIGTERM. Like systemd, the node does not repeat it then.
func (a *attempt) wasEnded() bool {
	return a.verdict.Load() == nil && slices.Contains([]int{128 + 1, 128 + 2, 128 + 15}, a.Result().Status)
}

// reportStuck gives a run that survives SIGKILL its result now, because its end may never come.
func (j *instance) reportStuck() {
	if j.current == nil || j.current.stuckPID.Load() == 0 {
		return
	}
	r := *cmp.Or(j.current.verdict.Load(), &job.Result{Reason: "it had to be killed"})
	r.Outcome = job.Failed
	r.Reason += fmt.Sprintf(", and its process %d survives SIGKILL. A disk or a mount may hang. No run starts until that process has ended", j.current.stuckPID.Load())
	j.timer.Stuck(policy.TimeOf(time.Now()), r)
}

// finish notes the result of a run for people.
func (j *instance) finish(r job.Result) {
	if r.Outcome == job.Succeeded {
		j.log.Info(r.String(), "took", r.Ended.Sub(r.Began))
	}
	j.Mark(j.start, policy.StreamEnd, r.String())
}

// conclude handles the end of a try. The job stays here, unless this machine is to blame: the rules for apps then move it.
func (j *instance) conclude() {
	a, e := j.current, j.current.Result()
	j.current, j.result.CleanupErr = nil, e.CleanupErr
	unfit := e.CleanupErr != nil || a.stuckPID.Load() != 0 || !e.Started && j.ending.Err() == nil && j.problem() != nil
	wrongData := errors.Is(e.Err, appdata.ErrRefused) && !j.InGroup(j.start.App)
	r := a.judge()
	if !unfit && !wrongData && !a.wasEnded() {
		if pause, ok := j.timer.TryAgain(j.facts(j.order.Load()), r); ok {
			j.Mark(j.start, policy.StreamRetry, fmt.Sprintf("this try has failed, and the next one begins in %v: %s", pause, r.Reason))
			return
		}
	}
	r = j.timer.Ended(policy.TimeOf(time.Now()), r)
	j.finish(r)
	if j.ending.Err() != nil {
		j.result.StopErr = e.StopErr
	} else if unfit {
		j.result.Normal, j.result.Status, j.result.Reason = false, e.Status, r.String()
		j.quit()
	} else if wrongData {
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
