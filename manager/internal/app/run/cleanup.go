package run

import (
	"time"

	"github.com/regent/regent/internal/async"
)

// Cleanup removes what the instances of an app leave behind.
type Cleanup interface {
	// Arrange makes sure that the cleanup runs after this instance, even if the node dies first. The
	// node calls cleanUp() when all processes of the instance are gone.
	Arrange(i *Instance, s Start) (cleanUp func() error, err error)
	// Retry runs a failed cleanup again. No instance may run on this node.
	Retry() error
}

// ArrangeCleanup schedules a cleanup, which may be nil. A Runner calls it before starting the app. Done
// then waits for the cleanup.
func (i *Instance) ArrangeCleanup(c Cleanup, s Start) (err error) {
	if c != nil {
		i.cleanUp, err = c.Arrange(i, s)
	}
	return err
}

// Gone is closed when the app has ended, before its cleanup.
func (i *Instance) Gone() <-chan struct{} { return i.gone }

// Detached is closed when the cleanup no longer needs this process, at the latest with Done.
func (i *Instance) Detached() <-chan struct{} { return i.detached }

// MarkDetached closes Detached. A Cleanup calls it when another process has taken over the work.
func (i *Instance) MarkDetached() { i.detach.Do(func() { close(i.detached) }) }

// HoldCleanup delays the instance's cleanup until AllowCleanup or Kill is called.
func (i *Instance) HoldCleanup() { i.held.Store(true) }

// AllowCleanup lets a cleanup run that HoldCleanup has delayed. It may be called at any time.
func (i *Instance) AllowCleanup() { i.allow.Do(func() { close(i.allowed) }) }

// finish runs the cleanup, and closes Done. In a planned stop, it repeats a failed cleanup until the stop timeout.
func (i *Instance) finish() {
	planned := i.stopIsPlanned()
	close(i.gone)
	if i.cleanUp != nil {
		if i.held.Load() {
			<-i.allowed
		}
		i.exit.CleanupErr = i.cleanUp()
		for pause := 100 * time.Millisecond; planned && i.exit.CleanupErr != nil && i.stopping.Err() == nil; pause = min(2*pause, time.Second) {
			if async.Sleep(i.stopping, pause) {
				i.exit.CleanupErr = i.cleanUp()
			}
		}
	}
	i.MarkDetached()
	close(i.done)
}
