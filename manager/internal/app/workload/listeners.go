package workload

import (
	"slices"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/local/samehost"
)

// MayListen reports whether Listeners could find anything. It does not look at the machine.
func (w Workload) MayListen() bool {
	if _, ok := w.body.(inGo); ok {
		return portOf(w.def.Checks.Ready) != 0 || portOf(w.def.Checks.Health) != 0
	}
	return w.HasProcesses() && !w.def.Schedule.IsSet()
}

// Listeners returns those of the machine's listeners that the running app has, and would also need on another machine.
// pid is the process of a command. The published ports of a project are Docker's, and Problems covers them.
func (w Workload) Listeners(pid int, all []procinfo.Listener) []procinfo.Listener {
	_, sharesProcess := w.body.(inGo)
	first, last := procinfo.RandomPorts()
	fixed := slices.DeleteFunc(slices.Clone(all), func(l procinfo.Listener) bool {
		isChecked := l.Port() == portOf(w.def.Checks.Ready) || l.Port() == portOf(w.def.Checks.Health)
		mayBeRandom := first <= l.Port() && l.Port() <= last
		return !isChecked && (sharesProcess || mayBeRandom)
	})
	return procinfo.HeldBy(w.processes(pid), fixed)
}

// processesMax limits the work for an app with many workers. They mostly have the sockets of their parent.
const processesMax = 64

func (w Workload) processes(pid int) (all []int) {
	switch w.body.(type) {
	case inGo:
		all = []int{procinfo.Self}
	case command:
		all = procinfo.Descendants(pid, processesMax)
	case unit, project:
		all = slices.Sorted(slices.Values(samehost.Unit(w.def.Unit).Processes()))
	}
	return all[:min(len(all), processesMax)]
}
