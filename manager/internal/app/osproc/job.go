package osproc

// What differs for the run of a job? It may leave processes behind.

import (
	"time"

	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/run"
)

// awaitLeftovers gives the processes that a run has left the stop timeout, as cron lets a logger behind a pipe finish.
// It reports whether work is unfinished. Idle agents are none.
func (r *Runner) awaitLeftovers(i *run.Instance, c *child) (unfinished bool) {
	if r.Command.Unit != "" { // systemd has ended the rest
		return false
	}
	exited := time.Now()
	every := min(time.Second, r.Command.Stop.Timeout/2)
	verdict, looked := procinfo.Work, time.Time{}
	var before []procinfo.Leftover
	waitWhile(func() bool {
		inside := c.leftProcesses()
		outside := logins.Fetch(c.group.Cgroup)
		if unfinished = inside || outside || c.leftProcesses(); !unfinished { // a process may move in either direction meanwhile
			return false
		}
		if time.Since(looked) >= every {
			now := procinfo.Leftovers(c.group.Cgroup.Members())
			verdict, before, looked = procinfo.Judge(before, now, c.group.PGID), now, time.Now()
		}
		if outside { // the verdict has not seen those processes
			verdict = procinfo.Work
		}
		return i.Ending().Err() == nil && verdict != procinfo.IdleAgents && time.Since(exited) < r.Command.Stop.Timeout
	})
	return unfinished && verdict == procinfo.Work
}
