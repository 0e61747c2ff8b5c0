package osproc

import (
	"time"

	"github.com/regent/regent/manager/run"
)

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
		c.group.Cgroup.Kill() // processes that have left the group must not live as long as the stuck one
	}
}
