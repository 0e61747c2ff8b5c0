package osproc

// What differs for the run of a job? It may leave processes behind, and it may change its user with a login.

import (
	"context"
	"path"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/procinfo"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/samehost"
)

// markOf returns 0 unless the start is the run of a job.
func (c Command) markOf(s run.Start) procinfo.Mark {
	switch {
	case s.Due.IsZero():
		return 0
	case c.Unit != "":
		return procinfo.MarkOf(c.Unit)
	}
	return procinfo.MarkOf(s.Cluster + " " + string(s.Node) + " " + string(s.App))
}

// cgroupOf returns the cgroup of the run's work, or "".
func (c Command) cgroupOf(child *child) string {
	if c.Unit != "" {
		return path.Join("/sys/fs/cgroup/regent.slice", samehost.Unit(c.Unit).Slice(), c.Unit)
	}
	return string(child.group.Cgroup)
}

// followLogins keeps the processes of a run in its cgroup. end() returns when none is left outside.
func (r *Runner) followLogins(i *run.Instance, s run.Start, c *child) (end func()) {
	mark := r.Command.markOf(s)
	if mark == 0 {
		return func() {}
	}
	warn := func(err error) {
		if r.Output != nil && !r.warnedOfLogins.Swap(true) {
			r.Output("regent: warning: "+err.Error(), true)
		}
	}
	mark.End(i.MarkStuck) // an earlier run may have left some, if its node has died or hung
	cgroup := r.Command.cgroupOf(c)
	stop := async.Start(context.Background(), func(ctx context.Context) { mark.Follow(ctx, cgroup, warn) })
	return func() {
		stop()
		mark.End(i.MarkStuck)
	}
}

// awaitLeftovers gives the processes that a run has left the stop timeout, as cron lets a logger behind a pipe finish.
// It reports whether work is unfinished. Idle agents are none.
func (r *Runner) awaitLeftovers(i *run.Instance, s run.Start, c *child) (unfinished bool) {
	if r.Command.Unit != "" { // systemd has ended the rest
		return false
	}
	exited, cgroup := time.Now(), r.Command.cgroupOf(c)
	every := min(time.Second, r.Command.StopTimeout/2)
	verdict, looked := procinfo.Work, time.Time{}
	var before []procinfo.Leftover
	waitWhile(func() bool {
		inside := c.leftProcesses()
		outside, _ := r.Command.markOf(s).Fetch(cgroup)                       // followLogins warns
		if unfinished = inside || outside || c.leftProcesses(); !unfinished { // a process may move in either direction meanwhile
			return false
		}
		if time.Since(looked) >= every {
			now := procinfo.Leftovers(cgroup)
			verdict, before, looked = procinfo.Judge(before, now, c.group.PGID), now, time.Now()
		}
		if outside { // su still waits for its child
			verdict = procinfo.Work
		}
		return i.Ending().Err() == nil && verdict != procinfo.IdleAgents && time.Since(exited) < r.Command.StopTimeout
	})
	return unfinished && verdict == procinfo.Work
}
