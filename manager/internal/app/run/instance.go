// Package run (not for users) starts, stops and kills apps. Every app has the same life cycle: see [Instance]. [Go]
// runs apps inside this process, and package osproc runs commands.
//
// What ends the apps when the node itself is killed? See samehost/node_killed_linux.go.
//
// Only the names in the API of package manager are meant for users.
package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Reasons why an instance ends. An app in Go gets them as the cause of its context.
var (
	// ErrFenced means that the instance was killed. Another wrapped error may say why.
	ErrFenced = errors.New("fenced: the right to run the app has ended")
	// ErrStopped means that the instance was asked to stop.
	ErrStopped = errors.New("app is being stopped")
	// ErrStopTimeout means that the instance was killed because its stop took too long.
	ErrStopTimeout = errors.New("not stopped within the stop timeout")
)

// Runner starts instances of one app. The caller must wait until the previous instance has ended.
type Runner interface {
	// Start starts an instance and returns at once. Errors are in the instance's Result.
	Start(s Start) *Instance
}

// Preparer is a Runner that can do a part of a start while the node still claims the app.
type Preparer interface {
	// Prepare runs nothing of the app. Only App, Node and Cluster are set in s. Prepare returns when
	// a start has taken its result. If ctx ends first, it undoes its work.
	Prepare(ctx context.Context, s Start)
}

// Result says how an instance ended.
type Result struct {
	// Started is false when the start failed; Err says why.
	Started bool
	Err     error
	// NeverReady means that the start failed because the app ended before its ready check passed.
	// Status is then 0 only if the app ended without an error.
	NeverReady bool
	// Unhealthy is the time since the last good health check, if failed checks have ended the app.
	Unhealthy time.Duration
	// Normal means that the app ended by itself without an error, or by Stop within the timeout. If
	// a transient app ends and Normal is false, its node ends too.
	Normal bool
	// Reason is readable text, in one line.
	Reason string
	// Cause is the typed form of Reason. The state machine sets NeverReady and CrashLoop in it.
	Cause status.ExitCause

	// UnitFinished says that the main process of a unit has exited with 0. Normal is false, because a unit should keep running.
	UnitFinished bool
	// Status is the exit status of a command that ended by itself, or 128 plus the number of a signal.
	Status int
	// LastLines is the end of a command's output, on one line and safe to print. A stop leaves it empty, except in a job.
	// It may have secrets, so it never joins Reason.
	LastLines string
	// CleanupErr says why the cleanup has failed.
	CleanupErr error
	// StopErr says why a planned stop has ended in a kill.
	StopErr error
}

// Instance is one run of an app, from the beginning of its start until nothing of it is left. Any
// goroutine may call Stop and Kill at any time, also more than once. They never block.
type Instance struct {
	started chan struct{}
	done    chan struct{}
	stuck   chan int
	exit    Result // valid when done is closed
	pid     atomic.Int64

	gone    chan struct{}
	cleanUp func() error // nil: there is no cleanup
	held    atomic.Bool
	allowed chan struct{}
	allow   sync.Once

	detached chan struct{}
	detach   sync.Once

	ending     context.Context // ends with the first Stop or Kill
	end        context.CancelCauseFunc
	stopping   context.Context // ends with the first Kill, or with the stop timeout
	endStop    context.CancelFunc
	onSlowStop atomic.Pointer[func()] // see AwaitPlannedStop

	executed    chan struct{}
	awaitsReady bool // the channel "started" is closed only when the ready check passes
	endChecks   func()
	conditions  chan policy.Condition
	condition   policy.Condition // guarded by mu

	interruption   atomic.Pointer[interruption] // see AllowInterruptions
	wasInterrupted atomic.Bool
	presence       presence
	recovery       atomic.Pointer[recoveryWatch] // see AllowRecovery
	replaced       chan string

	launched              time.Time
	extended              chan struct{}
	startUntil, stopUntil atomic.Int64 // what the app has asked for, as durations since launched
	startTime             atomic.Int64 // see AllowStartTime

	frost frost

	mu     sync.Mutex
	killed error // the cause of the first kill
	onKill func(cause error)
}

// Started is closed when a command is executed, or when an app in Go has passed its start phases.
// A ready check must pass too. If the start fails, Started is never closed.
func (i *Instance) Started() <-chan struct{} { return i.started }

// Executed is like Started, but does not wait for a ready check.
func (i *Instance) Executed() <-chan struct{} { return i.executed }

// Done is closed when everything of the instance is confirmed gone and its cleanup has ended, also
// after a failed start.
func (i *Instance) Done() <-chan struct{} { return i.done }

// Stuck delivers the ID of a process of the instance that survives SIGKILL.
func (i *Instance) Stuck() <-chan int { return i.stuck }

// Result waits for Done and returns how the instance ended.
func (i *Instance) Result() Result { <-i.done; return i.exit }

// Stop asks the instance to end, and kills it after the stop timeout.
func (i *Instance) Stop() { i.end(ErrStopped) }

// Kill ends the instance at once. The cause may be nil.
func (i *Instance) Kill(cause error) {
	i.kill(fenced(cause))
	i.AllowCleanup()
}

// KillSlowStart is like Kill, for a start that has taken too long. The node still has the right to run the app.
func (i *Instance) KillSlowStart(cause error) {
	i.kill(cause)
	i.AllowCleanup()
}

func (i *Instance) kill(cause error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.killed != nil {
		return
	}
	i.killed = cause
	i.endStop() // the lease has time for only one cleanup
	if i.onKill != nil {
		i.onKill(cause)
	}
	i.end(cause)
}

func fenced(cause error) error {
	switch {
	case cause == nil:
		return ErrFenced
	case errors.Is(cause, ErrFenced):
		return cause
	}
	return fmt.Errorf("%w: %w", ErrFenced, cause)
}

// The rest of this file is for runners.

// Launch makes an instance and calls runApp in a new goroutine. runApp returns when everything of
// the app is gone: with an error if the start has failed, otherwise with the app's Result.
func Launch(stopTimeout time.Duration, runApp func(*Instance) (Result, error)) *Instance {
	i := &Instance{started: make(chan struct{}), gone: make(chan struct{}), detached: make(chan struct{}), done: make(chan struct{})}
	i.stuck, i.allowed = make(chan int, 1), make(chan struct{})
	i.stopping, i.endStop = context.WithCancel(context.Background())
	i.executed, i.conditions = make(chan struct{}), make(chan policy.Condition, 1)
	i.endChecks, i.replaced = func() {}, make(chan string, 1)
	i.presence = newPresence()
	i.launched, i.extended = time.Now(), make(chan struct{}, 1)
	i.ending, i.end = context.WithCancelCause(context.Background())
	i.ending = pause.With(i.ending)
	context.AfterFunc(i.ending, func() {
		if slow := i.onSlowStop.Load(); slow != nil && i.stopIsPlanned() && !async.ReceiveWithin(context.Background(), i.gone, time.Second) {
			go (*slow)()
			<-i.gone
		}
		for left := max(stopTimeout, 1); left > 0; left = time.Duration(i.stopUntil.Load()) - time.Since(i.launched) {
			if async.ReceiveWithin(context.Background(), i.done, left) {
				return
			}
		}
		if i.endStop(); !async.Closed(i.gone) {
			i.kill(fmt.Errorf("%w (%v)", ErrStopTimeout, stopTimeout))
		}
	})
	go func() {
		defer i.finish()
		var err error
		if i.exit, err = runApp(i); err != nil {
			err = cmp.Or(i.Killed(), context.Cause(i.ending), err) // after a kill or a stop, err is only a consequence
			i.exit = Result{Err: err, Reason: err.Error(), Status: i.exit.Status, LastLines: i.exit.LastLines, StopErr: i.exit.StopErr}
		}
		if i.exit.StopErr = cmp.Or(i.Killed(), i.exit.StopErr); !i.stopIsPlanned() {
			i.exit.StopErr = nil
		}
		i.exit = i.withChecks(i.exit)
	}()
	return i
}

// AwaitPlannedStop lets Stop wait as long as the app takes, because somebody else limits that time. onSlow() is called after
// a second of it. The stop timeout still limits the cleanup, and the stop after failed health checks.
func (i *Instance) AwaitPlannedStop(onSlow func()) { i.onSlowStop.Store(&onSlow) }

func (i *Instance) stopIsPlanned() bool { return context.Cause(i.ending) == ErrStopped }

// MarkStarted closes Executed, and also Started if there is no ready check. It fails if a stop or a
// kill came first.
func (i *Instance) MarkStarted() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if err := context.Cause(i.ending); err != nil {
		return err
	}
	if !i.awaitsReady {
		close(i.started)
	}
	close(i.executed)
	return nil
}

// SetPID notes the process of a command. Call it before MarkStarted.
func (i *Instance) SetPID(pid int) { i.pid.Store(int64(pid)) }

// PID returns the process of a command, or 0 for an app in Go.
func (i *Instance) PID() int { return int(i.pid.Load()) }

// IsCommand reports, after Executed, whether the node itself has executed the app's program. That is false for an app in Go,
// and for one that others start: see AllowInterruptions.
func (i *Instance) IsCommand() bool { return i.PID() != 0 && i.interruption.Load() == nil }

// MarkStuck reports a process that survives SIGKILL. It never blocks.
func (i *Instance) MarkStuck(pid int) { async.Offer(i.stuck, pid) }

// MarkReplaced reports the path of a program that still runs, but has been replaced on disk, or "". It never blocks.
func (i *Instance) MarkReplaced(path string) { async.Offer(i.replaced, path) }

// Replaced delivers the paths of MarkReplaced.
func (i *Instance) Replaced() <-chan string { return i.replaced }

// Ending returns a context that ends with the first Stop or Kill.
func (i *Instance) Ending() context.Context { return i.ending }

// Killed returns the cause of the kill, or nil if there was none.
func (i *Instance) Killed() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.killed
}

// OnKill sets the function that kills the app. The function must not block. Kill calls it directly, so a
// kill never waits for another goroutine. After an earlier Kill, OnKill calls it at once.
func (i *Instance) OnKill(kill func(cause error)) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.onKill = kill
	if i.killed != nil {
		kill(i.killed)
	}
}
