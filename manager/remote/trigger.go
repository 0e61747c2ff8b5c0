package remote

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

// trigger starts one run of a job.
type trigger struct{ aboutApp }

// jobArrivesMax is how long a trigger waits for a job whose app has just started or moved.
const jobArrivesMax = 5 * time.Second

func (t trigger) refresh(ctx context.Context, o *Order) (err error) {
	arrives := func(a *status.App) bool {
		return a.Job != nil && a.State != status.AppRunning && a.ShouldRun() && a.Follows != "" && a.Error == ""
	}
	if arrives(o.app()) {
		AwaitWithin(ctx, jobArrivesMax, func() bool {
			o.Before, err = t.read(ctx, o.c, o.Action)
			return err != nil || !arrives(o.app())
		})
	}
	return err
}

func (trigger) check(o *Order) error {
	switch a := o.app(); {
	case a.Job == nil:
		return failure("trigger", "%s has no schedule, so it is not a job", a.Name).WithHint("to stop it and start it again, run: regent restart " + string(a.Name))
	case !o.Before.Quorum.OK:
		return noQuorumError(o.Before, "trigger")
	case a.State != status.AppRunning:
		return notRunningError(o.Before, a, "trigger")
	}
	return nil
}

func (trigger) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbRestart, App: a.App, Trigger: true}
}

// do does not use Ask, because a trigger stops no app, and its errors must not speak of a restart.
func (trigger) do(ctx context.Context, o *Order) error {
	owner := o.app().Node
	defer o.c.waits(ctx, Wait{Node: owner, App: o.App})()
	if err := o.c.Service.Do(ctx, owner, o.request(), &o.outcome.Run); err != nil {
		return RequestError(owner, "trigger", err)
	}
	o.say("%s triggered on %s. To see the result, run: regent why %[1]s\n", o.App, owner)
	return nil
}

// RunResult returns an empty result while the run has none, or the cluster does not tell. logEnded says that the job's log has the end of the run.
func (c *Command) RunResult(ctx context.Context, name policy.App, run job.Run, logEnded bool) (job.Result, error) {
	doc, a, err := c.AppStatus(ctx, name)
	if doc == nil || doc.Node == "" && err != nil || !doc.Quorum.OK {
		return job.Result{}, nil // the run may outlive the trouble
	}
	return resultOf(a, name, run, logEnded)
}

// resultOf is like RunResult, for a job's entry in a status with a quorum. That entry may be nil.
func resultOf(a *status.App, name policy.App, run job.Run, logEnded bool) (job.Result, error) {
	if a == nil { // the nodes don't know the job, so no result will come
		removed := job.Result{Run: run, Outcome: job.Interrupted, Reason: "the job was removed"}
		return job.Result{}, failure("trigger", "%s: %s", name, status.OneLine(removed.String()))
	}
	lost := failure("trigger", "the result of the run is unknown").WithHint("run: regent why " + string(a.Name))
	if a.Job == nil {
		return job.Result{}, lost
	}
	if i := slices.IndexFunc(a.Job.Results, func(r job.Result) bool { return r.Run == run }); i >= 0 {
		return a.Job.Results[i], nil
	}
	replaced := a.Job.Run != run && slices.ContainsFunc(a.Job.Results, func(r job.Result) bool { return r.Began > run.Began && logEnded })
	switch {
	case replaced:
		return job.Result{}, lost
	case a.Node == "" && a.State != status.AppFailingOver: // only a next owner would store that
		return job.Result{Run: run, Outcome: job.Interrupted, Reason: fmt.Sprintf("%s has lost the job", run.Node)}, nil
	}
	return job.Result{}, nil
}

// RunOutcome returns the sentence about a run that has succeeded, or else an error with the run's exit status.
func RunOutcome(name policy.App, r job.Result) (string, error) {
	if r.Outcome == job.Succeeded {
		return fmt.Sprintf("the run of %s has succeeded on %s", name, r.Node), nil
	}
	e := failure("trigger", "%s: %s", name, status.OneLine(r.String()))
	if r.Status > 0 && r.Status < 256 {
		e.Code = r.Status
	}
	return "", e
}
