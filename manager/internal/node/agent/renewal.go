package agent

import (
	"slices"
	"sync/atomic"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// What does a reload change for an instance that goes on? A job starts its next run with the new settings, and an app
// that has got a job lets that job stop before its cleanup.

// started is the latest instance of an app.
type started struct {
	run  machine.InstanceID
	body *jobBody // nil: the app is no job
}

// jobBody starts each run of a job with the node's present settings.
type jobBody struct {
	start atomic.Pointer[func(run.Start) *run.Instance]
}

// Start implements run.Runner.
func (b *jobBody) Start(s run.Start) *run.Instance { return (*b.start.Load())(s) }

func (l *loop) renewBody(name policy.App, b *jobBody) {
	runner, ok := l.Runners[name]
	if !ok {
		return
	}
	var args []byte
	if app, ok := l.files.App(name); ok && app.Args != "" {
		args = []byte(app.Args)
	}
	b.start.Store(new(func(s run.Start) *run.Instance {
		s.Args = args
		return runner.Start(s)
	}))
}

func (l *loop) renewInstances() {
	for name, s := range l.started {
		if i := l.instances[s.run]; i == nil {
			delete(l.started, name)
		} else if s.body != nil {
			l.renewBody(name, s.body)
		} else if l.hasJobs(name) && policy.FindSpec(l.machine.Status().Specs, name) != nil { // nothing would free the cleanup of a local app
			i.HoldCleanup()
		}
	}
}

func (l *loop) hasJobs(name policy.App) bool {
	return slices.ContainsFunc(l.files.Together(name), func(other policy.App) bool {
		app, ok := l.files.App(other)
		return ok && other != name && app.Schedule.IsSet()
	})
}
