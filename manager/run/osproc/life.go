package osproc

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/regent/regent/manager/run"
)

// run starts the command and returns when all its processes have ended. It locks the thread: the
// kernel kills the child when the thread that started it ends.
func (i *instance) run() {
	defer close(i.done)
	if !i.awaitTurn() {
		i.exit = i.notStarted(run.ErrStopped)
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := i.tryRun(); err != nil {
		i.exit = i.notStarted(err)
	}
}

// turns limits how many commands start at the same time. Hundreds of starts would take the CPU from
// the renewals of the lease, and from each other until they time out.
var turns = make(chan struct{}, 2*runtime.GOMAXPROCS(0))

// turnMax is how long a start that hangs can hold up the next one.
const turnMax = time.Second

// awaitTurn waits until the command may start. It returns false if the instance is killed first.
func (i *instance) awaitTurn() bool {
	select {
	case turns <- struct{}{}:
	case <-i.killSent:
		return false
	}
	go func() {
		select {
		case <-i.started:
		case <-i.done:
		case <-time.After(turnMax):
		}
		<-turns
	}()
	return true
}

// tryRun returns an error if it could not start a process.
func (i *instance) tryRun() error {
	id, err := i.runner.Command.User.lookup()
	if err != nil {
		return fmt.Errorf("app %q can't start on this node: %w", i.start.App, err)
	}
	own, err := i.makeFiles(id)
	if err != nil {
		return err
	}
	defer own.remove()
	spec, err := newStartSpec(i.runner.Command, i.start, own.vars, id)
	if err != nil {
		return err
	}
	proc, err := i.runner.Pool.take(spec, i.killSent)
	if err != nil {
		return err
	}
	if again := i.runInChild(proc, spec); !again {
		return nil
	}
	if proc, err = i.runner.Pool.newProcess(spec, nothing); err != nil {
		return err
	}
	i.runInChild(proc, spec)
	return nil
}

// filesMax limits how long the writing of a start's files may take. If the disk hangs, the start
// fails, and another node can start the app.
const filesMax = 5 * time.Second

// makeFiles writes the files of the start. It gives up after filesMax or when the instance is
// killed.
func (i *instance) makeFiles(id identity) (*startFiles, error) {
	type result struct {
		own *startFiles
		err error
	}
	made := make(chan result, 1)
	go func() {
		own, err := i.runner.makeFiles(i.start, id)
		made <- result{own, err}
	}()
	limit := time.NewTimer(filesMax)
	defer limit.Stop()
	var err error
	select {
	case r := <-made:
		return r.own, r.err
	case <-i.killSent:
		err = errors.New("killed before its files were written")
	case <-limit.C:
		err = fmt.Errorf("its files were not written within %v: the disk of the data directory does not answer", filesMax)
	}
	go func() {
		if r := <-made; r.own != nil {
			r.own.remove()
		}
	}()
	return nil, err
}

// runInChild runs the command in a child and returns when it has ended. The caller must try again
// with another child if this one had died in the pool: then the command never started.
func (i *instance) runInChild(proc *process, spec startSpec) (again bool) {
	defer proc.free()
	proc.streams.pass(i.runner.Output)
	var err error
	i.exit, err = i.superviseChild(proc.child, spec)
	proc.streams.drain()
	return proc.waited && errors.Is(err, errNoCommandYet) && i.ending().killed == nil
}

// superviseChild gives the command to a child and returns when all processes of its group have
// ended. The error says why a start failed.
func (i *instance) superviseChild(c *child, spec startSpec) (run.Exit, error) {
	c.group.App = i.start.App
	i.setChild(c)
	err := i.runner.Ledger.Add(c.group)
	if err == nil {
		err = c.release(spec)
	}
	up := i.markStarted(err)
	if !up {
		c.kill()
	}
	c.awaitLeader()
	end := i.ending()
	i.killRest(c)
	state := i.reap(c)
	i.runner.Ledger.Remove(c.group)
	if !up {
		return i.notStarted(err), err
	}
	return end.exit(state), nil
}

// setChild lets Stop and Kill reach the child.
func (i *instance) setChild(c *child) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.child = c
	if i.killed != nil {
		c.kill()
	}
}

// markStarted marks the app as started. It returns false if the start failed or a kill came first.
func (i *instance) markStarted(err error) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if err != nil || i.killed != nil {
		return false
	}
	i.up = true
	close(i.started)
	return true
}

// notStarted returns the exit of a failed start. If the instance was killed, the exit has that
// reason and not err.
func (i *instance) notStarted(err error) run.Exit {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.killed != nil {
		err = i.killed
	}
	return run.Exit{Err: err, Reason: err.Error()}
}

// ending says whether the instance was being stopped or killed when its first process ended.
type ending struct {
	stopping bool
	killed   error
}

func (i *instance) ending() ending {
	i.mu.Lock()
	defer i.mu.Unlock()
	return ending{i.stopping, i.killed}
}

// exit says how the command ended: killed, stopped or by itself. An end by the stop signal is
// normal.
func (e ending) exit(state *os.ProcessState) run.Exit {
	switch {
	case e.killed != nil:
		return run.Exit{Started: true, Reason: "killed: " + e.killed.Error()}
	case e.stopping:
		return run.Exit{Started: true, Normal: true, Reason: "stopped: " + state.String()}
	}
	return run.Exit{Started: true, Normal: state.Success(), Reason: state.String()}
}

// isStopping reports whether the group was asked to stop and the stop timeout has not passed.
func (i *instance) isStopping() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.stopping && i.killed == nil
}

// Pauses between two checks whether a group has ended. They begin short, since most groups end at
// once, and stay short enough not to delay a takeover.
const (
	checkPauseMin = time.Millisecond
	checkPauseMax = 20 * time.Millisecond
)

// killRest returns when only the dead leader of the group is left. The last check must follow a
// kill: see samehost.Table.
func (i *instance) killRest(c *child) {
	pause := checkPauseMin
	wait := func() { time.Sleep(pause); pause = min(2*pause, checkPauseMax) }
	for i.isStopping() && c.othersAlive() {
		wait()
	}
	for c.kill(); c.othersAlive(); c.kill() {
		wait()
	}
}

// reap removes the dead leader from the process table. Only then can the kernel use the number of
// the group again.
func (i *instance) reap(c *child) *os.ProcessState {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.child = nil
	if i.limit != nil {
		i.limit.Stop()
	}
	return c.reap()
}
