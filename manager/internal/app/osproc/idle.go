package osproc

import (
	"github.com/regent/regent/manager/internal/app/run"
)

// Idle starts instances that have the checks and the cleanup of a Runner, but no command. It implements run.Runner.
type Idle struct{ Runner *Runner }

// Start implements run.Runner.
func (idle Idle) Start(s run.Start) *run.Instance {
	r := idle.Runner
	if r.OnStart != nil {
		r.OnStart(s)
	}
	return run.Launch(r.Command.Stop.Timeout, func(i *run.Instance) (run.Result, error) {
		defer r.Excerpts.keepExit(i, s, run.Result{})
		id, err := unlessEnded(i.Ending(), r.Command.user().lookup)
		if err != nil {
			return run.Result{}, err
		}
		endChecks, err := r.startChecks(i, s, NATS{}, id, new(execCall))
		if err != nil {
			return run.Result{}, err
		}
		defer endChecks()
		if err := i.ArrangeCleanup(r.Cleanup, s); err != nil {
			return run.Result{}, err
		}
		if err := i.MarkStarted(); err != nil {
			return run.Result{}, err
		}
		<-i.Ending().Done()
		if killed := i.Killed(); killed != nil {
			return run.Result{Started: true, Reason: "killed: " + killed.Error()}, nil
		}
		return run.Result{Started: true, Normal: true, Reason: "stopped"}, nil
	})
}
