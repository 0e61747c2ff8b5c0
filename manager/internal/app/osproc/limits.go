package osproc

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// Limits are the limits of each instance of a command. They work only on Linux.
type Limits struct {
	policy.Limits

	NodeRun policy.Nonce // names the cgroups
}

func (r *Runner) limits() Limits { return Limits{r.Command.Limits, r.NodeRun} }

// helperLimits are the limits that an exec helper sets itself.
type helperLimits struct {
	Files, Tasks int
	TasksDir     cgroup.Dir
}

// Check returns an error if this node can't enforce the limits now.
func (l Limits) Check() error {
	trial := samehost.NewLimiter(l.Limits, l.NodeRun, "")
	defer trial.Remove()
	if err := checkFilesLimit(l.Files); err != nil {
		return err
	}
	return trial.Create()
}

// apply moves a child into the cgroups that enforce the limits, before the child executes its command.
// The child must set the limits on files and tasks itself, so apply adds those to the execCall.
func (l Limits) apply(c *child, call *execCall) error {
	if l.Limits == (policy.Limits{}) {
		return nil
	}
	call.Limits = helperLimits{l.Files, l.Tasks, c.limiter.TasksDir()}
	if err := checkFilesLimit(l.Files); err != nil {
		return err
	}
	if err := c.limiter.Create(); err != nil {
		return err
	}
	go c.watchLimits()
	err := c.limiter.Add(c.group.PGID)
	if errors.Is(err, syscall.ESRCH) {
		return errHelperDied
	}
	return err
}

// watchLimits kills the whole instance when it is out of memory. The kernel kills only the largest
// process, and the rest of the app would look healthy.
func (c *child) watchLimits() {
	for !async.ReceiveWithin(context.Background(), c.killed, 500*time.Millisecond) { // every child is killed before its instance ends
		if c.limiter.OutOfMemory() {
			c.kill()
		}
	}
	c.limiter.LiftCPULimit()
}

// explain marks the result as a crash if the app ran out of memory. It does so even after exit status 0,
// because a script may ignore that its child was killed.
func (l Limits) explain(c *child, exit run.Result) run.Result {
	if c.limiter.OutOfMemory() {
		exit.Normal, exit.Cause.OutOfMemory = false, true
		exit.Reason += fmt.Sprintf(": out of memory (limits.memory is %v)", l.Memory)
	}
	return exit
}
