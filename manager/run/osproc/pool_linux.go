package osproc

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/manager/run/samehost"
)

// Pool keeps processes ready that wait for a command, so that a failover need not start one. If
// this process dies, the waiting children kill the apps that are left (see killAppsOfDeadParent).
// So the pool never gives away its last child. A nil Pool keeps none. Its methods are safe for
// concurrent use.
type Pool struct {
	cgroups Cgroups
	groups  string
	ready   chan *process
	stop    chan struct{}
	keepers sync.WaitGroup
	waiting atomic.Int32 // children that nobody has taken
}

// NewPool starts size children, each in its own cgroup if cgroups is not nil. groups is the path of
// this process's groups file (samehost.Groups). NewPool returns nil if Main was not called.
func NewPool(size int, cgroups Cgroups, groups string) *Pool {
	if !mainCalled.Load() || size <= 0 {
		return nil
	}
	p := &Pool{cgroups: cgroups, groups: groups, ready: make(chan *process), stop: make(chan struct{})}
	for range size {
		p.begin(0, nothing)
	}
	return p
}

func (p *Pool) begin(pause time.Duration, tried func()) {
	p.keepers.Add(1)
	go p.keep(pause, tried)
}

// Close ends the waiting children. Children that run a command are not affected.
func (p *Pool) Close() {
	if p == nil {
		return
	}
	close(p.stop)
	p.keepers.Wait()
}

// replacementMax limits how long a start waits until the pool has replaced the child that it took.
// After that the app starts without a waiting child. If this process died at that moment, no child
// would kill the app.
const replacementMax = time.Second

// take returns a waiting child, or starts one if none waits. The caller must have locked its
// goroutine to its thread, until it frees the child. When killed is closed, take no longer waits
// for a replacement.
func (p *Pool) take(spec startSpec, killed <-chan struct{}) (*process, error) {
	if p != nil {
		select {
		case proc := <-p.ready:
			limit := time.NewTimer(replacementMax)
			defer limit.Stop()
			select {
			case <-proc.replaced:
			case <-killed:
			case <-limit.C:
			}
			return proc, nil
		default:
		}
	}
	return p.newProcess(spec, nothing)
}

// newProcess starts a child from the calling goroutine.
func (p *Pool) newProcess(_ startSpec, free func()) (*process, error) {
	return newProcess(p.spawn, free)
}

// refillPause gives the start that took a child time to finish before the pool starts another one.
// retryPause follows an attempt that failed.
const (
	refillPause = 200 * time.Millisecond
	retryPause  = time.Second
)

// keep starts one child, waits until a start takes it, and keeps its thread until the child has
// ended: the kernel kills the child when the thread that started it ends. It calls tried when the
// child waits, or could not be started.
func (p *Pool) keep(pause time.Duration, tried func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tried = sync.OnceFunc(tried)
	defer tried()
	for p.rest(pause) {
		freed := make(chan struct{})
		proc, err := p.newProcess(startSpec{}, sync.OnceFunc(func() { close(freed) }))
		if err != nil {
			tried()
			pause = retryPause // the start of an app then reports the error
			continue
		}
		proc.waited, proc.replaced = true, make(chan struct{})
		p.waiting.Add(1)
		tried()
		select {
		case p.ready <- proc:
			p.replace(proc)
			p.keepers.Done() // Close must not wait for the child: it runs an app now
			<-freed
			return
		case <-proc.reported: // the child was killed from outside
			p.waiting.Add(-1)
			proc.discard()
			pause = refillPause
			continue
		case <-p.stop:
			proc.discard()
		}
		break
	}
	p.keepers.Done()
}

// replace starts another child for the one that was taken. If the pool is empty, the start waits
// for it, at most replacementMax.
func (p *Pool) replace(proc *process) {
	done := func() { close(proc.replaced) }
	if p.waiting.Add(-1) == 0 {
		p.begin(0, done)
		return
	}
	done()
	p.begin(refillPause, nothing)
}

// rest waits, and reports whether the pool is still open.
func (p *Pool) rest(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-p.stop:
		return false
	case <-t.C:
		return true
	}
}

// discard ends a child that never ran a command.
func (proc *process) discard() {
	proc.kill()
	proc.awaitLeader()
	proc.reap()
	proc.streams.close()
	proc.group.Cgroup.Remove()
	proc.free()
}

// spawn starts a child in a cgroup of its own.
func (p *Pool) spawn(stdio []*os.File) (*child, error) {
	if p == nil {
		return spawn(stdio, nil, "")
	}
	if p.cgroups == nil {
		return spawn(stdio, nil, p.groups)
	}
	cgroupDir := p.cgroups.Open()
	c, err := spawn(stdio, cgroupDir, p.groups)
	if cgroupDir == nil {
		return c, err
	}
	_ = cgroupDir.Close()
	cgroup := samehost.Cgroup(cgroupDir.Name())
	if err != nil {
		cgroup.Remove()
		return spawn(stdio, nil, p.groups) // the cgroup may be the cause, so try without
	}
	c.group.Cgroup = cgroup
	return c, nil
}
