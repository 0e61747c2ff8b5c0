package run

import (
	"context"
	"errors"
	"fmt"

	"github.com/regent/regent/policy"
)

// runToEnd runs the instance from its start to its end.
func (i *instance) runToEnd() {
	defer i.end()
	if err := call("Start", i.startApp); err != nil {
		i.startFailed(err)
		return
	}
	ran := callAsync("Run", i.run)
	err := i.runPhases()
	if i.markStarted(err) {
		i.awaitEnd(ran)
		return
	}
	i.cancel(err)
	if ended := <-ran; ended != nil && errors.Is(err, errEnded) {
		err = fmt.Errorf("%w: %w", err, ended)
	}
	i.startFailed(err)
}

// startApp makes the app and starts it. It does not run in the caller's goroutine, so a slow or
// panicking New does not affect the caller.
func (i *instance) startApp() error {
	if i.prepare != nil {
		if err := i.prepare(&i.start); err != nil {
			return err
		}
	}
	i.app = i.make()
	return i.app.Start(i.ctx, i.start)
}

// end closes done and then releases the contexts. In this order abortIfStuck sees done first.
func (i *instance) end() {
	close(i.done)
	i.kill(nil)
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.limit != nil {
		i.limit.Stop()
	}
}

// run calls Run and cancels the app's context when Run returns, so that nothing waits for an app
// that has ended.
func (i *instance) run() error {
	defer i.cancel(errEnded)
	return i.app.Run(i.ctx)
}

// runPhases calls the start phases in order. If Run ends, they fail.
func (i *instance) runPhases() error {
	for _, phase := range i.start.Phases {
		p, err := i.phaseStarter(phase.Of)
		if p != nil && err == nil {
			err = i.runPhase(p, phase)
		}
		if err != nil {
			return fmt.Errorf("start phase %q: %w", phase, err)
		}
	}
	return nil
}

// phaseStarter returns the receiver of a start phase: the app itself (nil if it has no phases), or
// one of its parts.
func (i *instance) phaseStarter(part policy.App) (p PhaseStarter, err error) {
	if part == "" {
		p, _ = i.app.(PhaseStarter)
		return p, nil
	}
	if in, ok := i.app.(Includer); ok {
		err = call("Included", func() error { p = in.Included(part); return nil })
	}
	if p == nil && err == nil {
		err = fmt.Errorf("%s has no part %s: Included must return it", i.start.App, part)
	}
	return p, err
}

func (i *instance) runPhase(p PhaseStarter, phase policy.Phase) error {
	if i.ctx.Err() != nil {
		return context.Cause(i.ctx)
	}
	if err := call("StartPhase", func() error { return p.StartPhase(i.ctx, phase, i.start) }); err != nil {
		return err
	}
	return context.Cause(i.ctx)
}

// markStarted marks the app as started. It returns false if the start failed, or if a stop or a
// kill came first.
func (i *instance) markStarted(err error) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if err != nil || i.stopping || i.killed.Err() != nil {
		return false
	}
	i.up = true
	close(i.started)
	return true
}

// startFailed sets the exit of an instance that did not start. If the instance was killed or
// stopped, err is only a consequence, and the exit has the real reason.
func (i *instance) startFailed(err error) {
	switch {
	case i.killed.Err() != nil:
		err = context.Cause(i.killed)
	case errors.Is(context.Cause(i.ctx), ErrStopped):
		err = fmt.Errorf("start abandoned: %w", ErrStopped)
	}
	i.exit = Exit{Err: err, Reason: err.Error()}
}

// awaitEnd waits until a started app ends by itself, is stopped or is killed.
func (i *instance) awaitEnd(ran <-chan error) {
	var e Exit
	select {
	case err := <-ran:
		if cause := context.Cause(i.ctx); !errors.Is(cause, errEnded) {
			err = cause // something else cancelled the context before Run returned
		}
		e.Normal, e.Reason = err == nil, "normal"
		if err != nil {
			e.Reason = err.Error()
		}
		i.endApp(nil, &e)
	case <-i.stop:
		e.Normal, e.Reason = true, "stopped"
		i.endApp(ran, &e)
	case <-i.killed.Done():
		<-ran
	}
	if i.killed.Err() != nil {
		e = Exit{Reason: "killed: " + context.Cause(i.killed).Error()}
	}
	e.Started = true
	i.exit = e
}

// endApp ends a started app: it calls PrepStop, waits for the end of Run, and calls Stop. ran is
// nil if Run has ended already. endApp adds errors of the callbacks to e.
func (i *instance) endApp(ran <-chan error, e *Exit) {
	i.mu.Lock()
	i.limitLocked()
	i.mu.Unlock()
	if p, ok := i.app.(PrepStopper); ok {
		i.callAtEnd(e, "PrepStop", func() error { p.PrepStop(i.killed); return nil })
	}
	i.cancel(ErrStopped)
	if ran != nil {
		<-ran
	}
	if s, ok := i.app.(Stopper); ok {
		i.callAtEnd(e, "Stop", func() error { return s.Stop(i.killed) })
	}
}

// callAtEnd calls PrepStop or Stop, unless the app was killed.
func (i *instance) callAtEnd(e *Exit, name string, f func() error) {
	if i.killed.Err() != nil {
		return
	}
	if err := call(name, f); err != nil {
		e.Reason += "; " + name + ": " + err.Error()
	}
}
