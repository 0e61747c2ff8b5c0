package warden

import (
	"sync"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
)

// thawAgain is for a slow node, which may freeze a cgroup after its deadline, and then hang.
const thawAgain = 10 * time.Millisecond

// pauses thaws the paused cgroups that the node has not thawed in time.
type pauses struct {
	mu    sync.Mutex
	until map[cgroup.Dir]time.Duration
	timer *time.Timer
}

// set replaces all deadlines. When it has returned, no earlier one causes a thaw.
func (p *pauses) set(until map[cgroup.Dir]time.Duration) {
	p.mu.Lock()
	p.until = until
	p.mu.Unlock()
	p.thawOverdue()
}

func (p *pauses) thawOverdue() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer != nil {
		p.timer.Stop()
	}
	if len(p.until) == 0 {
		return
	}
	next := time.Hour
	for dir, at := range p.until {
		left := at - samehost.Boottime()
		if left <= 0 {
			cgroup.Lid(dir).Open()
			left = thawAgain
		}
		next = min(next, left)
	}
	p.timer = time.AfterFunc(next, p.thawOverdue)
}

// end thaws all cgroups for the last time. The slice of a unit outlives the node.
func (p *pauses) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for dir := range p.until {
		cgroup.Lid(dir).Open()
	}
	p.until = nil
}
