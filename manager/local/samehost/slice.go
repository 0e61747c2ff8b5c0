package samehost

import (
	"os"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
)

// Unit is the name of a systemd service that is an app. The service runs in a slice of its own, so it can be killed without
// systemd. Package systemd has the whole story. The methods do nothing for the empty Unit.
type Unit string

// Slice returns the name of the unit's slice. In such a name, a dash would begin another level.
func (u Unit) Slice() string {
	return "regent-" + sliceEscapes.Replace(string(u)) + ".slice"
}

var sliceEscapes = strings.NewReplacer("-", `\x2d`, "@", `\x40`, "/", `\x2f`)

// UnitSlices holds the slices of all units and projects.
const UnitSlices = cgroup.Root + "/regent.slice"

// Cgroup returns the cgroup of the slice.
func (u Unit) Cgroup() cgroup.Dir {
	if u == "" {
		return ""
	}
	return UnitSlices.Child(u.Slice())
}

// Service returns the cgroup of the service itself. It has the unit's mark: see logins.Mark.
func (u Unit) Service() cgroup.Dir { return u.Cgroup().Child(string(u)) }

// Processes returns the processes in the slice, and in the logins that the unit has opened.
func (u Unit) Processes() []int {
	if u == "" {
		return nil
	}
	// logind may move a process out of the slice meanwhile, and the node may move one back.
	pids := u.ProcessesInSlice()
	pids = append(pids, logins.Processes(u.Service())...)
	pids = append(pids, u.ProcessesInSlice()...)
	slices.Sort(pids)
	return slices.Compact(pids)
}

// ProcessesInSlice is cheaper than Processes, and lacks the logins.
func (u Unit) ProcessesInSlice() (pids []int) {
	if pids, ok := u.processesOfService(); ok {
		return pids
	}
	for _, c := range u.Cgroup().Descendants() {
		pids = append(pids, c.Members()...)
	}
	return pids
}

// processesOfService saves the search for cgroups if the slice has none, or only that of the service.
func (u Unit) processesOfService() (pids []int, ok bool) {
	n, err := u.Cgroup().CountDescendants()
	if err != nil {
		return nil, os.IsNotExist(err)
	} else if n != 1 {
		return nil, n == 0
	}
	pids = u.Service().Members()
	return pids, len(pids) > 0
}

// Seal kills the unit, removes its cgroup and forbids a new one. A kill alone is not enough: systemd may be halfway through
// a start, and would go on with it. Repeat Seal until Gone.
func (u Unit) Seal() {
	if u == "" {
		return
	}
	u.Cgroup().ForbidChildren()
	u.Cgroup().Kill()
	logins.Kill(u.Service())
	u.endPause()
	for _, c := range slices.Backward(u.Cgroup().Descendants()) {
		_ = c.RemoveLeaf()
	}
}

// Unseal lets systemd start processes in the slice again. The unit must be stopped, and its gate closed.
func (u Unit) Unseal() {
	u.Cgroup().AllowChildren()
	u.endPause()
}

// endPause is for a pause whose node has died together with its warden.
func (u Unit) endPause() { cgroup.Lid(u.Cgroup()).Open() }

// Gone reports whether the unit has no process, and no start is past the gate. If that can't be checked, the answer is no.
func (u Unit) Gone() bool {
	if u == "" {
		return true
	}
	if len(logins.Processes(u.Service())) > 0 {
		return false
	}
	n, err := u.Cgroup().CountDescendants()
	return os.IsNotExist(err) || err == nil && n == 0
}
