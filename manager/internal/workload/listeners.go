package workload

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/procinfo"
	"github.com/regent/regent/manager/run/samehost"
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

// processes returns names in /proc.
func (w Workload) processes(pid int) (all []string) {
	switch w.body.(type) {
	case inGo:
		all = []string{"self"}
	case command:
		all = withDescendants(pid)
	case unit, project:
		for _, member := range slices.Sorted(slices.Values(samehost.Unit(w.def.Unit).Processes())) {
			all = append(all, strconv.Itoa(member))
		}
	}
	return all[:min(len(all), processesMax)]
}

func withDescendants(pid int) []string {
	all := []string{strconv.Itoa(pid)}
	for i := 0; i < len(all) && len(all) < processesMax; i++ {
		lists, _ := filepath.Glob("/proc/" + all[i] + "/task/*/children")
		for _, list := range lists {
			children, _ := os.ReadFile(list) // the thread may have ended
			all = append(all, strings.Fields(string(children))...)
		}
	}
	return all
}
