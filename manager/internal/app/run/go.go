package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// KillGrace is how long a killed app in Go may take to return, if the lease has no more time to spare. After that,
// the node ends its own process.
const KillGrace = policy.KillGraceMin

// Go is the Runner of an app inside this process.
type Go struct {
	// New makes the Application for one start. Required.
	New func() Application
	// Owner becomes Start.Owner. nil: the app gets no Start.Processes.
	Owner Owner
	// StopTimeout limits the time from Stop to Done. 0 makes every stop a kill.
	StopTimeout time.Duration
	// Checks may be http and tcp checks. They begin after the start phases.
	Checks policy.Checks
	// Prepare completes the Start data before New is called. It may take time. An error fails the
	// start. ctx ends when the instance is killed or has ended. nil: nothing to do.
	Prepare func(ctx context.Context, s *Start) error
	// Cleanup runs after each instance. It may be nil.
	Cleanup Cleanup
	// Grace is how long a killed app may take to return. 0 means KillGrace.
	Grace time.Duration
	// Abort must end the app's process at once. It is called when a killed app has not
	// returned in time. The reason wraps the cause of the kill. nil means os.Exit(1).
	Abort func(reason error)
	// Handovers carries the state between the instances of a distributed app. It may be nil.
	Handovers Handovers
	// Log gets the stack of a panic. It may be nil.
	Log *slog.Logger
}

// Handovers carries the state of a Predecessor to the instance of the next epoch.
type Handovers interface {
	// Inherit returns Start.Payload. expected says that the app is a Predecessor itself.
	Inherit(ctx context.Context, app policy.App, epoch policy.Epoch, expected bool) []byte
	// Leave is called at the end of each instance that has started. The state may be nil.
	Leave(app policy.App, epoch policy.Epoch, state []byte)
}

// Start implements Runner.
func (g Go) Start(s Start) *Instance {
	if !s.Due.IsZero() { // the runs of a job share an epoch
		g.Handovers = nil
	}
	return Launch(g.StopTimeout, func(i *Instance) (Result, error) {
		if err := i.ArrangeCleanup(g.Cleanup, s); err != nil {
			return Result{}, err
		}
		untilKill, kill := context.WithCancelCause(context.Background())
		defer kill(nil)
		i.OnKill(func(cause error) {
			kill(fenced(cause))
			go g.abortIfStuck(i, s.App)
		})
		i.Watch(g.Checks, NetworkProbe(g.Checks.Ready), HealthProbe(g.Checks.Health))
		a := &goApp{instance: i, start: s, log: g.Log, untilKill: untilKill, endProcesses: func() {}}
		a.ctx, a.cancel = context.WithCancelCause(untilKill)
		if err := a.startWith(g); err != nil {
			a.endProcesses()
			return Result{}, err
		}
		result, state := a.awaitEnd()
		if g.Handovers != nil && s.Epoch > 0 {
			g.Handovers.Leave(s.App, s.Epoch, state)
		}
		return result, nil
	})
}

// abortIfStuck ends the process if a killed app does not return. Nothing else can end a goroutine.
func (g Go) abortIfStuck(i *Instance, app policy.App) {
	grace := cmp.Or(g.Grace, KillGrace)
	if !async.ReceiveWithin(context.Background(), i.Gone(), grace) {
		if g.Abort == nil {
			os.Exit(1)
		}
		g.Abort(fmt.Errorf("app %q is still running %v after it was killed: %w", app, grace, i.Killed()))
	}
}

// goApp calls the callbacks of one Application in order.
type goApp struct {
	instance *Instance
	start    Start
	log      *slog.Logger // may be nil
	app      Application
	result   <-chan error // delivers the result of Run

	endProcesses func() // ends the context of Start, and waits for its processes

	untilKill context.Context // for PrepStop and Stop
	ctx       context.Context // for the other callbacks; also ends with a stop, and when Run returns
	cancel    context.CancelCauseFunc
}

// errEnded is the cause of an app's context after Run has returned.
var errEnded = errors.New("app has ended")

// startWith makes the app, and calls Start, Run and the start phases. After an error nothing of the
// app is running.
func (a *goApp) startWith(g Go) error {
	// While the app starts, a stop cancels its context at once. After the start, awaitEnd handles a stop
	// instead, because it must call PrepStop before cancelling.
	detach := context.AfterFunc(a.instance.Ending(), func() { a.cancel(ErrStopped) })
	err := <-a.call("Start", func() error {
		if g.Prepare != nil {
			if err := g.Prepare(a.untilKill, &a.start); err != nil {
				return err
			}
		}
		return a.makeAndStart(g)
	})
	if err != nil {
		return err
	}
	a.result = a.call("Run", func() error {
		defer a.cancel(errEnded)
		return a.app.Run(a.ctx)
	})
	if err = a.runPhases(); err == nil {
		detach()
		err = a.instance.MarkStarted()
	}
	if err != nil {
		a.cancel(err)
		if runErr := <-a.result; runErr != nil && errors.Is(err, errEnded) {
			return fmt.Errorf("%w: %w", err, runErr)
		}
	}
	return err
}

// stopsWithState is an app whose method Stop the node would never call. Such an app might lose data without a word.
type stopsWithState interface {
	Stop(ctx context.Context) ([]byte, error)
}

var errStopsWithState = errors.New("the app's method Stop must return only an error. Return the state from the method HandOver: see docs/embed.md")

func (a *goApp) makeAndStart(g Go) error {
	ctx, cancel := context.WithCancel(a.ctx)
	a.endProcesses = cancel
	if g.Owner != nil {
		processes, wait := g.Owner.Processes().Scope(ctx)
		a.start.Owner, a.start.Processes, a.endProcesses = g.Owner, processes, func() { cancel(); wait(a.untilKill) }
	}
	a.app = g.New()
	if _, ok := a.app.(stopsWithState); ok {
		return errStopsWithState
	}
	if g.Handovers != nil && a.start.Epoch > 0 { // a local app has no epoch, and no successor
		_, handsOver := a.app.(Predecessor)
		a.start.Payload = g.Handovers.Inherit(a.ctx, a.start.App, a.start.Epoch, handsOver)
		if a.untilKill.Err() != nil { // the node may have lost its right while Inherit waited
			return context.Cause(a.ctx)
		}
	}
	return a.app.Start(ctx, a.start)
}

func (a *goApp) runPhases() error {
	for _, phase := range a.start.Phases {
		if err := <-a.call("StartPhase", func() error { return a.runPhase(phase) }); err != nil {
			return fmt.Errorf("start phase %q: %w", phase, err)
		}
	}
	return nil
}

// runPhase calls a start phase on the app, or on the included app that the phase belongs to.
func (a *goApp) runPhase(phase policy.Phase) error {
	var starter PhaseStarter
	if phase.Of == "" {
		starter, _ = a.app.(PhaseStarter)
	} else if includer, ok := a.app.(Includer); ok {
		starter = includer.Included(phase.Of)
	}
	switch {
	case starter == nil && phase.Of == "":
		return nil
	case starter == nil:
		return fmt.Errorf("%s does not include the app %s: its method Included must return that app", a.start.App, phase.Of)
	case a.instance.Ending().Err() != nil: // a stop reaches a.ctx a moment later
		return context.Cause(a.instance.Ending())
	case a.ctx.Err() != nil:
		return context.Cause(a.ctx)
	}
	if err := starter.StartPhase(a.ctx, phase, a.start); err != nil {
		return err
	}
	return context.Cause(a.ctx)
}

// awaitEnd waits until a started app ends by itself, is stopped or is killed. Then it calls PrepStop,
// waits for Run and the processes, and calls HandOver and Stop. It also returns the state that the app hands over.
func (a *goApp) awaitEnd() (_ Result, state []byte) {
	began := time.Now()
	exit := Result{Started: true, Normal: true, Reason: "stopped"}
	select {
	case <-a.instance.Ending().Done():
	case err := <-a.result:
		ended := status.EndedAfter(time.Since(began))
		exit.Cause.Kind, exit.Reason = status.ExitReturned, ended+" without an error"
		if err != nil {
			exit.Normal, exit.Cause.Kind, exit.Reason = false, status.ExitError, ended+" with an error: "+err.Error()
		}
		a.instance.Stop() // the stop timeout also limits the last callbacks
	}
	unlessKilled := func(name string, callback func() error) {
		if a.instance.Killed() != nil {
			return
		}
		if err := <-a.call(name, callback); err != nil {
			exit.Reason += "; " + name + ": " + err.Error()
		}
	}
	if app, ok := a.app.(PrepStopper); ok {
		unlessKilled("PrepStop", func() error { app.PrepStop(a.untilKill); return nil })
	}
	a.cancel(ErrStopped)
	<-a.result
	a.endProcesses()
	if predecessor, ok := a.app.(Predecessor); ok {
		unlessKilled("HandOver", func() (err error) {
			if state, err = predecessor.HandOver(a.untilKill); err != nil {
				state = nil
			}
			return err
		})
	}
	if app, ok := a.app.(Stopper); ok {
		unlessKilled("Stop", func() error { return app.Stop(a.untilKill) })
	}
	if a.instance.Killed() != nil {
		return Result{Started: true, Reason: "killed: " + context.Cause(a.untilKill).Error()}, nil
	}
	return exit, state
}

func (a *goApp) call(name string, callback func() error) <-chan error {
	return Call(name, a.log, callback)
}

// Call runs a callback in a new goroutine, and turns a panic or a Goexit into an error. The channel
// gets one result and is then closed. The log may be nil.
func Call(name string, log *slog.Logger, callback func() error) <-chan error {
	result := make(chan error, 1)
	go func() {
		err := errors.New("callback ended its goroutine (runtime.Goexit)")
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("%s: panic: %v%s", name, r, placeOfPanic())
				if log != nil { // a stack would fill each line of the status that quotes the error
					log.Error("panic in the app", "in", name, "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
				}
			}
			result <- err
			close(result)
		}()
		err = callback()
	}()
	return result
}

// placeOfPanic returns a text such as " (at main.go:12)", or "". The deferred function that has recovered must call it.
func placeOfPanic() string {
	const skipped = 3 // runtime.Callers, this function, and the deferred one
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(skipped, callers[:])])
	for {
		frame, more := frames.Next()
		isRuntime := strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, "internal/runtime/")
		if !isRuntime {
			return fmt.Sprintf(" (at %s:%d)", path.Base(frame.File), frame.Line)
		}
		if !more {
			return ""
		}
	}
}
