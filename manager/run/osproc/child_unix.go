//go:build unix && !linux

package osproc

import (
	"fmt"
	"os"
	"syscall"

	"github.com/regent/regent/manager/run/samehost"
)

// child is a command and its group.
type child struct {
	proc  *os.Process
	group samehost.Group
	state *os.ProcessState
}

func spawn(spec startSpec, stdio []*os.File) (*child, error) {
	sys := &syscall.SysProcAttr{Setsid: true}
	if len(spec.ids) > 0 {
		sys.Credential = &syscall.Credential{Uid: uint32(spec.ids[0]), Gid: uint32(spec.ids[1])}
		for _, group := range spec.ids[2:] {
			sys.Credential.Groups = append(sys.Credential.Groups, uint32(group))
		}
	}
	proc, err := os.StartProcess(spec.path, spec.args, &os.ProcAttr{Dir: spec.dir, Env: spec.env, Files: stdio, Sys: sys})
	if err != nil {
		return nil, fmt.Errorf("execute %q: %w", spec.path, err)
	}
	return &child{proc: proc, group: samehost.Group{PGID: proc.Pid}}, nil
}

// release does nothing: the command is running already.
func (c *child) release(startSpec) error { return nil }

// awaitLeader waits for the first process and reaps it. After that, only the other members of the
// group keep its number in use.
func (c *child) awaitLeader() {
	state, err := c.proc.Wait()
	if err != nil {
		panic(fmt.Sprintf("reap child %d: %v", c.group.PGID, err)) // another part of this program has reaped it
	}
	c.state = state
}

func (c *child) signal(sig syscall.Signal) {
	_ = syscall.Kill(-c.group.PGID, sig)
	_ = syscall.Kill(-c.group.PGID, syscall.SIGCONT)
}

func (c *child) kill() { _ = syscall.Kill(-c.group.PGID, syscall.SIGKILL) }

// othersAlive reports whether the group has members. Orphaned zombies count until init has reaped
// them.
func (c *child) othersAlive() bool { return syscall.Kill(-c.group.PGID, 0) == nil }

func (c *child) reap() *os.ProcessState { return c.state }
