package osproc

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
)

// Pool keeps exec helpers ready: idle processes that can replace themselves with a command. So a
// failover need not wait for a new process. A waiting helper also kills the apps if the node dies. So a
// start that takes the last helper waits until there is another one. The methods are safe for concurrent
// use.
type Pool struct {
	groupsFile string
	newCgroup  func() cgroup.Dir
	ready      chan offer
	waiting    atomic.Int32 // helpers that nobody has taken
	stop       context.CancelFunc
	refillers  sync.WaitGroup
	keepOne    func() // starts a goroutine that keeps one helper ready
	size       int
}

type offer struct {
	helper   *child
	replaced <-chan struct{} // closed when another helper waits, or can't be started
}

const (
	refillPause    = 200 * time.Millisecond // leaves the CPU to the start that took a helper
	retryPause     = time.Second            // after a helper could not be started
	replacementMax = time.Second            // after this time, an app starts although no helper waits
)

// NewPool starts the given number of helpers, or none if Main was not called. newCgroup() makes the
// cgroup for each helper, or returns an empty Dir.
func NewPool(size int, groupsFile string, newCgroup func() cgroup.Dir) *Pool {
	ctx, stop := context.WithCancel(context.Background())
	p := &Pool{groupsFile: groupsFile, newCgroup: newCgroup, ready: make(chan offer), stop: stop}
	p.keepOne = func() { p.refillers.Go(func() { p.keepOneReady(ctx) }) }
	p.Grow(size)
	return p
}

// Grow starts helpers until the pool has the given number. Don't call it at the same time as Grow or Close.
func (p *Pool) Grow(size int) {
	for ; p.size < size && mainCalled.Load(); p.size++ {
		p.keepOne()
	}
}

// Close ends the waiting helpers. Running commands are not affected.
func (p *Pool) Close() {
	p.stop()
	p.refillers.Wait()
}

// take returns a waiting helper, or nil if none waits.
func (p *Pool) take(ctx context.Context) *child {
	select {
	case o := <-p.ready:
		async.ReceiveWithin(ctx, o.replaced, replacementMax)
		return o.helper
	default:
		return nil
	}
}

// takeSpare is like take, but returns nil instead of the last helper.
func (p *Pool) takeSpare(ctx context.Context) *child {
	if p.waiting.Load() < 2 {
		return nil
	}
	return p.take(ctx)
}

// newChild starts a helper. It ignores the command: on Linux, execute() sends the command later.
func (p *Pool) newChild(execCall) (*child, error) {
	dir := p.newCgroup()
	c, err := startHelper(p.groupsFile, dir)
	if err != nil && dir != "" { // the cgroup may be the cause, so try without
		dir.Remove()
		return startHelper(p.groupsFile, "")
	}
	return c, err
}

func (p *Pool) keepOneReady(ctx context.Context) {
	var pause time.Duration
	resumeStart := func() {} // unblocks the start that took the previous helper
	for ctx.Err() == nil {
		c, err := p.newChild(execCall{})
		if err != nil { // the next start of an app reports the error
			resumeStart()
			pause = retryPause
		} else {
			p.waiting.Add(1)
			resumeStart()
			pause, resumeStart = p.offer(ctx, c)
		}
		for async.Sleep(ctx, pause) && p.waiting.Load() > 0 && len(turns) == cap(turns) { // many starts need the CPU more than a spare helper
			resumeStart()
			pause = refillPause
		}
	}
}

// offer waits until an app takes the helper, the helper dies or the pool closes. It returns how long
// to pause before starting the next helper. An app that took the last helper waits until the caller
// calls resumeStart().
func (p *Pool) offer(ctx context.Context, c *child) (pause time.Duration, resumeStart func()) {
	replaced, resumeStart := context.WithCancel(ctx)
	select {
	case p.ready <- offer{c, replaced.Done()}:
		if p.waiting.Add(-1) == 0 {
			return 0, resumeStart
		}
		resumeStart()
		return refillPause, resumeStart
	case <-c.exited:
	case <-ctx.Done():
	}
	p.waiting.Add(-1)
	c.kill()
	<-c.exited
	c.release()
	closeAll(c.stdout, c.stderr)
	c.group.Cgroup.Remove()
	return refillPause, resumeStart
}
