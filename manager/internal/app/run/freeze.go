package run

// This file freezes and thaws an instance. The state machine decides when, and limits the time: see policy/machine/frost.go.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
)

// Freezer makes the processes of one instance stand still. One goroutine calls it. Each error kills the instance.
type Freezer interface {
	// Freeze returns when no process runs or is inside a system call, or when ctx ends.
	Freeze(ctx context.Context) error
	// Check fails if anything but Thaw could let a process run.
	Check() error
	Thaw() error
}

// A Freezer may also have these methods.
type (
	processLister interface{ Processes() []int }
	// deputy does what others expect of the processes while they are frozen. An error kills the instance.
	deputy interface{ Deputize(context.Context) error }
)

// noProcesses is the Freezer of an instance that only holds resources.
type noProcesses struct{}

func (noProcesses) Freeze(context.Context) error { return nil }
func (noProcesses) Check() error                 { return nil }
func (noProcesses) Thaw() error                  { return nil }

const checkFrozenEvery = 100 * time.Millisecond

var errEndsFrozen = errors.New("it has ended while it was frozen")

// frost is the state of the freezes of an instance.
type frost struct {
	mu      sync.Mutex
	freezer Freezer // nil: a freeze kills the instance
	bar     policy.FreezeBar
	veto    func(pids []int) error
	latest  *freeze // nil: the instance runs
	awake   context.Context
	endWake context.CancelFunc
}

// freeze lasts from a call of Freeze until the instance runs again, or is killed.
type freeze struct {
	thaw chan struct{} // closed by Thaw
	over chan struct{}
}

// AllowFreeze lets the instance be frozen. Call it before MarkStarted. A nil Freezer means that there are no processes.
// Call the result before you remove what the Freezer uses. It kills an instance that is frozen.
func (i *Instance) AllowFreeze(f Freezer) (forbid func()) {
	if f == nil {
		f = noProcesses{}
	}
	i.frost.mu.Lock()
	defer i.frost.mu.Unlock()
	i.frost.freezer = f
	return func() {
		i.frost.mu.Lock()
		latest := i.frost.latest
		i.frost.freezer = nil
		i.frost.mu.Unlock()
		if latest != nil {
			if !async.Closed(latest.thaw) {
				i.Kill(errEndsFrozen)
			}
			<-latest.over
		}
	}
}

// BarFreeze overrules AllowFreeze. Call it before MarkStarted.
func (i *Instance) BarFreeze(why policy.FreezeBar) {
	i.frost.mu.Lock()
	defer i.frost.mu.Unlock()
	i.frost.bar = why
}

// VetoFreeze sets a check of the frozen processes, for what may change while they run. Its error kills the instance.
func (i *Instance) VetoFreeze(veto func(pids []int) error) {
	i.frost.mu.Lock()
	defer i.frost.mu.Unlock()
	i.frost.veto = veto
}

func (i *Instance) vetoed() error {
	i.frost.mu.Lock()
	veto := i.frost.veto
	i.frost.mu.Unlock()
	if veto == nil {
		return nil
	}
	return veto(i.Processes())
}

// CanFreeze reports whether the instance may be frozen. It also returns the argument of BarFreeze.
func (i *Instance) CanFreeze() (bool, policy.FreezeBar) {
	i.frost.mu.Lock()
	defer i.frost.mu.Unlock()
	return i.frost.freezer != nil && i.frost.bar == "", i.frost.bar
}

// Processes returns the processes that a freeze would stop.
func (i *Instance) Processes() []int {
	i.frost.mu.Lock()
	lister, ok := i.frost.freezer.(processLister)
	i.frost.mu.Unlock()
	if !ok {
		return nil
	}
	return lister.Processes()
}

// Freeze makes the instance stand still, and then calls confirm(). If that fails or does not last, it kills the instance.
// So does a Stop. Freeze and Thaw must take turns. They never block.
func (i *Instance) Freeze(confirm func()) {
	f := &i.frost
	f.mu.Lock()
	defer f.mu.Unlock()
	freezer, before, this := f.freezer, f.latest, &freeze{make(chan struct{}), make(chan struct{})}
	f.beginWake()
	f.endWake()
	f.latest = this
	go func() {
		defer close(this.over)
		if before != nil {
			<-before.over
		}
		if err := i.stayFrozen(freezer, confirm, this.thaw); err != nil {
			i.Kill(err)
			return
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.latest == this {
			f.latest, f.awake = nil, nil
		}
	}()
}

func (i *Instance) stayFrozen(f Freezer, confirm func(), thaw <-chan struct{}) error {
	if f == nil || i.ending.Err() != nil {
		return errors.New("the lease ran out while the app could not be frozen")
	}
	if err := f.Freeze(i.ending); err != nil {
		return fmt.Errorf("the lease ran out, and the freeze has failed: %w", err)
	}
	if err := i.vetoed(); err != nil {
		return fmt.Errorf("the lease ran out, and the app can't stay frozen, because %w", err)
	}
	confirm()
	if d, ok := f.(deputy); ok {
		ctx, cancel := context.WithCancel(i.ending)
		defer cancel() // neither a kill nor the next freeze may wait for the deputy
		go func() {
			if err := d.Deputize(ctx); err != nil && !async.Closed(thaw) {
				i.Kill(err)
			}
		}()
	}
	for {
		select {
		case <-thaw:
			if err := f.Thaw(); err != nil {
				return fmt.Errorf("the thaw has failed: %w", err)
			}
			return nil
		case <-i.ending.Done():
			if !async.Closed(thaw) || i.Killed() != nil { // a stop may follow the thaw at once
				return errEndsFrozen
			}
		case <-time.After(checkFrozenEvery):
			if err := f.Check(); err != nil {
				return err
			}
		}
	}
}

// Thaw lets a frozen instance run again.
func (i *Instance) Thaw() {
	i.frost.mu.Lock()
	defer i.frost.mu.Unlock()
	if latest := i.frost.latest; latest != nil && !async.Closed(latest.thaw) {
		close(latest.thaw)
	}
}

func (f *frost) beginWake() {
	if f.awake == nil {
		f.awake, f.endWake = context.WithCancel(context.Background())
	}
}

// Awake returns a context that ends at the next Freeze. While the instance is frozen, it has ended already.
func (i *Instance) Awake() context.Context {
	i.frost.mu.Lock()
	defer i.frost.mu.Unlock()
	i.frost.beginWake()
	return i.frost.awake
}

// AwaitThaw waits while the instance is frozen. It returns false if the instance was killed meanwhile, or if ctx ends.
func (i *Instance) AwaitThaw(ctx context.Context) bool {
	for {
		i.frost.mu.Lock()
		latest := i.frost.latest
		i.frost.mu.Unlock()
		if latest == nil {
			return ctx.Err() == nil
		}
		if !async.Receive(ctx, latest.over) || i.Killed() != nil {
			return false
		}
	}
}

// whileAwake calls work() now and after each thaw, until ctx ends. The context of each call ends at the next freeze.
func (i *Instance) whileAwake(ctx context.Context, work func(context.Context)) {
	for i.AwaitThaw(ctx) {
		awake, end := context.WithCancel(i.Awake()) // so it ends before any process stands still
		stop := context.AfterFunc(ctx, end)
		work(awake)
		<-awake.Done()
		stop()
		end()
	}
}
