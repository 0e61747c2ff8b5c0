package osproc

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// child is a process group and its first process, the leader. On Linux a dead leader stays a zombie
// until killAndReap. So the group's number stays in use, and no signal can hit another group.
type child struct {
	process        *os.Process
	group          samehost.Group
	recorded       bool // Runner.Groups has the group
	mainPID        int  // of the unit for which this child stands in
	limiter        cgroup.Limiter
	mark           logins.Mark // of a program; 0: none
	stopping       []int       // the other process groups that have got the stop signal
	socket         *os.File    // connected to the exec helper; nil if the command was started directly
	stdout, stderr *os.File
	exited         chan struct{} // closed when the leader has ended
	killed         chan struct{} // closed by the first kill
	firstKill      sync.Once
	reap           func() *os.ProcessState // waits for the leader and removes its zombie, once

	outTail, errTail tail
	verdict          <-chan string         // why a stand-in has ended; nil for a command
	onPresence       func(policy.Presence) // only for the stand-in of a unit

	mu   sync.Mutex
	gone bool // the group's number may belong to somebody else
}

// startChild creates a child's standard streams, and passes them to start(), which starts the process.
func startChild(start func(c *child, stdio []*os.File) error) (*child, error) {
	c := &child{exited: make(chan struct{}), killed: make(chan struct{})}
	c.reap = sync.OnceValue(func() *os.ProcessState {
		state, err := c.process.Wait()
		if err != nil {
			panic(fmt.Sprintf("reap child %d: %v", c.group.PGID, err)) // another part of this program has reaped it
		}
		return state
	})
	stdio, errs := make([]*os.File, 3), make([]error, 3)
	stdio[0], errs[0] = os.Open(os.DevNull)
	c.stdout, stdio[1], errs[1] = os.Pipe()
	c.stderr, stdio[2], errs[2] = os.Pipe()
	defer closeAll(stdio...) // the child has its own copies
	result := make(chan error)
	go func() {
		// The kernel kills a command when the OS thread that started it ends (Pdeathsig). Reserve this
		// thread until the command has ended, so that no other goroutine can make the thread exit.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmp.Or(errs...)
		if err == nil {
			err = start(c, stdio)
		}
		result <- err
		if err == nil {
			c.awaitLeader()
			close(c.exited)
		}
	}()
	if err := <-result; err != nil {
		closeAll(c.stdout, c.stderr)
		return nil, err
	}
	return c, nil
}

// startDirectly executes a command at once, without an exec helper.
func (c *child) startDirectly(call execCall, stdio []*os.File, sys *syscall.SysProcAttr) (err error) {
	attr := &os.ProcAttr{Dir: call.Dir, Env: call.Mark.Label(call.Env), Files: stdio, Sys: sys}
	setDeathSignal(attr.Sys)
	samehost.Unprotected(func() {
		samehost.OwnChild(func() int {
			call.Mark.Set() // OwnChild restores the slack of this thread
			if c.process, err = os.StartProcess(call.Path, call.Args, attr); err == nil {
				c.group.PGID = c.process.Pid
			}
			return c.group.PGID
		})
	})
	return err
}

func (c *child) signal(sig syscall.Signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.gone {
		c.signalGroup(sig)
		if sig == syscall.SIGKILL {
			c.group.Unit.Seal()
		}
	}
}

func (c *child) kill() {
	c.signal(syscall.SIGKILL)
	c.firstKill.Do(func() { close(c.killed) })
}

// killAndReap kills the group, waits until all of it is gone, and returns how the leader ended.
func (c *child) killAndReap() *os.ProcessState {
	c.kill()
	<-c.exited
	waitWhile(func() bool {
		c.kill() // kill first, so that no process can fork while the group is checked for being empty
		return c.groupAlive() || !c.group.Unit.Gone()
	})
	return c.release()
}

// stuckAfter is how long a killed process may live before it counts as stuck. A large process can
// need a second to free its memory.
const stuckAfter = 2 * time.Second

// reportIfStuck tells the instance if a process of the child survives SIGKILL.
func (c *child) reportIfStuck(i *run.Instance) {
	<-c.killed // every child is killed before its instance ends
	select {
	case <-i.Gone():
	case <-time.After(stuckAfter):
		if pid := c.group.Survivor(); pid != 0 {
			i.MarkStuck(pid)
		}
		c.killOutsiders() // they must not live as long as the stuck one
	}
}

// release removes the leader's zombie, so the kernel may reuse the group's number. The leader must
// have ended.
func (c *child) release() *os.ProcessState {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = true
	closeAll(c.socket)
	return c.reap()
}

// waitWhile polls until condition() is false. The pauses begin at 1 ms, because most process groups end
// at once. They grow only to 20 ms, so that they don't delay a takeover.
func waitWhile(condition func() bool) {
	for pause := time.Millisecond; condition(); pause = min(2*pause, 20*time.Millisecond) {
		time.Sleep(pause)
	}
}

// drainGrace is how long the node still reads a command's output after its group is gone. The pipes
// normally close at once. Only a process that has left the group can keep them open.
const drainGrace = 50 * time.Millisecond

// drainMax is how long the end of an instance waits for its output. Tests wait longer.
var drainMax = 2 * drainGrace

// pipeReader reads a pipe until its deadline, and then once more. On a busy host the deadline may pass
// while the last lines of a crashed app are still in the pipe.
type pipeReader struct {
	pipe *os.File
	rest io.Reader // nil before the deadline
}

func (r *pipeReader) Read(p []byte) (int, error) {
	if r.rest == nil {
		if n, err := r.pipe.Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		rest := make([]byte, 64<<10) // the usual capacity of a pipe
		_ = r.pipe.SetReadDeadline(time.Now().Add(drainGrace / 2))
		n, _ := r.pipe.Read(rest)
		r.rest = bytes.NewReader(rest[:n])
	}
	return r.rest.Read(p)
}

// readOutput calls read() for both output streams. Call drain() when the group is gone. It waits
// briefly for the remaining output, and returns even if read() blocks.
func (c *child) readOutput(read func(stream io.Reader, stderr bool)) (drain func()) {
	done := async.Go(func() {
		stderrRead := async.Go(func() { read(c.errTail.of(c.stderr), true) })
		read(c.outTail.of(c.stdout), false)
		<-stderrRead
		closeAll(c.stdout, c.stderr)
	})
	return func() {
		_ = c.stdout.SetReadDeadline(time.Now().Add(drainGrace))
		_ = c.stderr.SetReadDeadline(time.Now().Add(drainGrace))
		async.ReceiveWithin(context.Background(), done, drainMax)
	}
}

// closeAll also accepts nil files.
func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}
