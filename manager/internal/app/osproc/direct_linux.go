package osproc

import (
	"math"
	"os"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// A new exec helper costs four times as much as a small command. So when many commands start at once, the node forks them
// itself. It records the command's cgroup before the fork, and the process group after it.
//
// Go's scheduler can't take the processor from a thread between fork and exec. So the node first opens all that the kernel
// will open, and after one slow fork it leaves the work to helpers for a while. It never forks for another user:
// that user can stop the child before its exec, and a file server may answer root but not that user.
const slowFork, helpersOnlyFor = 100 * time.Millisecond, 10 * time.Second

var helpersOnlyUntil atomic.Int64 // a samehost.Boottime

// startInCgroup returns nil if a helper must start the command. After a failure, that helper names the cause.
func (r *Runner) startInCgroup(i *run.Instance, s run.Start, call execCall) (c *child, forget func()) {
	if !r.Command.body().allowsShortcuts() || len(call.IDs) > 0 || r.Command.Limits != (policy.Limits{}) || int64(samehost.Boottime()) < helpersOnlyUntil.Load() {
		return nil, nil
	}
	if logins.IsRealTime() { // the mark would cost a thread of the node its policy
		return nil, nil
	}
	if samehost.AwaitDiskOrUndo(i.Ending(), math.MaxInt64, call.openFiles, func() {}) != nil {
		return nil, nil
	}
	whole := &child{group: samehost.Group{App: s.App, Local: s.Session == "", PGID: samehost.NoPGID, Cgroup: r.Pool.newCgroup()}}
	if whole.group.Cgroup == "" {
		return nil, nil
	}
	forget = func() { r.Groups.Remove(whole.group) }
	call.Mark = logins.ClaimMark(whole.group.Cgroup)
	if r.record(i.Ending(), whole) == nil && i.Ending().Err() == nil {
		c, _ = startChild(func(c *child, stdio []*os.File) error { return c.forkInto(whole.group.Cgroup, call, stdio) })
	}
	if c == nil {
		call.Mark.Release()
		forget()
	}
	return c, forget
}

func (c *child) forkInto(target cgroup.Dir, call execCall, stdio []*os.File) error {
	dir, err := os.Open(string(target))
	if err != nil {
		return err
	}
	defer closeAll(dir)
	closeFilesOnExec()
	sys, begin := groupAttr(nil), samehost.Boottime()
	sys.UseCgroupFD, sys.CgroupFD = true, int(dir.Fd())
	err = c.startDirectly(call, stdio, sys)
	if now := samehost.Boottime(); now-begin > slowFork {
		helpersOnlyUntil.Store(int64(now + helpersOnlyFor))
	}
	if err == nil {
		leader, _ := samehost.Find(c.group.PGID) // without a start time, the cgroup alone identifies the processes
		c.group.StartTime, c.group.Cgroup = leader.StartTime, target
		c.mark = call.Mark
	}
	return err
}

// openFiles opens the directory, and reads the beginning of the program and of its interpreter.
func (call execCall) openFiles() error {
	if call.Dir != "" {
		if _, err := interpreterOf(call.Dir); err != nil {
			return err
		}
	}
	next, err := interpreterOf(call.Path)
	if next != "" {
		_, err = interpreterOf(next)
	}
	return err
}
