package run

import (
	"context"

	"github.com/regent/regent/policy"
)

// Application is an app written in Go (OTP: behaviour application). One value is one instance: each
// start makes a new value.
//
// The callbacks run in OTP's order: Start, then the start phases. When the app ends, PrepStop is
// called, then Run returns, then Stop is called. After a kill, a failed start or a stop during the
// start, PrepStop and Stop are not called.
//
// A panic in a callback counts as an error, with the stack in its text. A panic in a goroutine that
// the app has started ends the process, as in any Go program.
type Application interface {
	// Start starts the app and returns when the app is up. ctx lives as long as the instance. It is
	// cancelled with the cause ErrStopped when the app must stop, and with ErrFenced when the node
	// has lost the right to run it.
	Start(ctx context.Context, s Start) error
	// Run runs until the app ends, like the top supervisor in OTP. It is called once after Start
	// has returned nil, before the first start phase. It returns nil when the app has ended
	// normally, and an error otherwise. When ctx (the one of Start) is cancelled, Run must return
	// soon, and its result does not matter. When Run returns, nothing of the app may be running.
	Run(ctx context.Context) error
}

// PhaseStarter is an Application with start phases (OTP: Module:start_phase/3). The phases of the
// app's specification are called in order. An error fails the start. Without this interface phases
// are ignored. A phase with Phase.Of belongs to an included app and is called on that app: see
// Includer.
type PhaseStarter interface {
	StartPhase(ctx context.Context, phase policy.Phase, s Start) error
}

// Includer is an Application that starts other apps as parts of itself (OTP:
// included_applications). Its Start must start them; nobody else does. Their start phases are
// called in order with its own, on the value that Included returns for the part. If a part has a
// start phase and Included returns nil, the start fails.
type Includer interface {
	Included(part policy.App) PhaseStarter
}

// PrepStopper is called before the app's context is cancelled (OTP: Module:prep_stop/1), also if
// Run has returned by itself. ctx ends with the stop timeout or a kill. After that the app has
// KillGrace left.
type PrepStopper interface {
	PrepStop(ctx context.Context)
}

// Stopper is called last, when Run has returned (OTP: Module:stop/1). ctx ends with the stop
// timeout or a kill. After that the app has KillGrace left. An error is only reported.
type Stopper interface {
	Stop(ctx context.Context) error
}

// Func makes an Application of one function. The app is started when the function is called, and
// ended when it returns. The context and the result are those of Run.
func Func(run func(ctx context.Context, s Start) error) Application {
	return &function{run: run}
}

type function struct {
	run   func(ctx context.Context, s Start) error
	start Start
}

func (f *function) Start(_ context.Context, s Start) error { f.start = s; return nil }
func (f *function) Run(ctx context.Context) error          { return f.run(ctx, f.start) }
