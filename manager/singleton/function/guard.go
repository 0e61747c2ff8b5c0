package function

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/manager/internal/app/late"
)

// Guard has the kernel end the program if a call outlasts its lease, even while the program is frozen.
// All functions of a replica share one, because process 1 of a container needs many timers of the kernel for one deadline.
type Guard struct {
	rule *late.Rule
	kill *leaseclock.Signal // nil if the kernel must not, or can't, end the program

	mu    sync.Mutex
	times map[*Tenure]time.Duration // of the calls that are under way
}

// NewGuard returns a guard that follows the rule. Close it when all candidates have ended.
func NewGuard(rule *late.Rule) (*Guard, error) {
	g := &Guard{rule: rule, times: map[*Tenure]time.Duration{}}
	if !rule.EndsProgram() {
		return g, nil
	}
	if err := firstprocess.Check(); err != nil {
		return nil, err
	}
	kill, err := leaseclock.NewKill()
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, err
	}
	g.kill = kill
	return g, nil
}

// Close removes the kernel's timer.
func (g *Guard) Close() { g.kill.Close() }

// killAt sets the time for the call of a tenure. 0 says that it has none. The earliest time of all counts.
func (g *Guard) killAt(t *Tenure, at time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.times[t] = at
	if at == 0 {
		delete(g.times, t)
	}
	var earliest time.Duration
	if len(g.times) > 0 {
		earliest = slices.Min(slices.Collect(maps.Values(g.times)))
	}
	if g.kill.Arm(earliest) != nil {
		panic("regent: can't set the timer that kills this process") // the arguments are valid, so the kernel has no reason
	}
}
