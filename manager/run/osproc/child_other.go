//go:build !unix

package osproc

import (
	"fmt"
	"os"
	"syscall"

	"github.com/regent/regent/manager/run/samehost"
)

// child is a command. The processes that it starts are not known.
type child struct {
	proc  *os.Process
	group samehost.Group
	state *os.ProcessState
}

func spawn(spec startSpec, stdio []*os.File) (*child, error) {
	proc, err := os.StartProcess(spec.path, spec.args, &os.ProcAttr{Dir: spec.dir, Env: spec.env, Files: stdio})
	if err != nil {
		return nil, fmt.Errorf("execute %q: %w", spec.path, err)
	}
	return &child{proc: proc, group: samehost.Group{PGID: proc.Pid}}, nil
}

// release does nothing: the command is running already.
func (c *child) release(startSpec) error { return nil }

func (c *child) awaitLeader() {
	state, err := c.proc.Wait()
	if err != nil {
		panic(fmt.Sprintf("wait for child %d: %v", c.group.PGID, err))
	}
	c.state = state
}

// signal kills the process: this system has no stop signal that every process understands.
func (c *child) signal(syscall.Signal) { c.kill() }

func (c *child) kill() { _ = c.proc.Kill() }

func (c *child) othersAlive() bool { return false }

func (c *child) reap() *os.ProcessState { return c.state }
