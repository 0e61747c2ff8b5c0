package jobs

// A node kills most jobs when its lease runs out. But the kill of a run.StandIn can end a whole program, so such a job is frozen.
// Its present run counts as interrupted, and no run begins until the thaw.

import (
	"context"
	"sync"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/job"
)

const ranOut = "the lease ran out"

// frost is the run.Freezer of a job.
type frost struct {
	mu     sync.Mutex
	frozen bool
	last   *attempt // nil: there was none
}

// startUnlessFrozen returns nil if the job was frozen after its timer had decided on the run.
func (f *frost) startUnlessFrozen(body run.Runner, s run.Start) *attempt {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.frozen {
		return nil
	}
	f.last = &attempt{Instance: body.Start(s), steered: make(chan struct{}, 1)}
	return f.last
}

func (f *frost) set(frozen bool) (last *attempt) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.frozen = frozen
	return f.last
}

// Freeze implements run.Freezer. A run that can't be frozen is killed.
func (f *frost) Freeze(ctx context.Context) error {
	a := f.set(true)
	if a == nil {
		return nil
	}
	a.verdict.CompareAndSwap(nil, &job.Result{Outcome: job.Interrupted, Reason: ranOut})
	still := make(chan struct{})
	a.Freeze(func() { close(still) })
	select {
	case <-still:
	case <-a.Gone():
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// Processes tells the node whose connections and locks could harm a successor.
func (f *frost) Processes() []int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last == nil {
		return nil
	}
	return f.last.Processes()
}

// Check implements run.Freezer. The run checks its own freeze.
func (f *frost) Check() error { return nil }

// Thaw implements run.Freezer.
func (f *frost) Thaw() error {
	if a := f.set(false); a != nil {
		a.Thaw()
		a.Stop()
	}
	return nil
}
