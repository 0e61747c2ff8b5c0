package samehost

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/procinfo"
)

// Unit is the name of a systemd service that is an app. The service runs in a slice of its own, so it can be killed without
// systemd. Package systemd has the whole story. The methods do nothing for the empty Unit.
type Unit string

// Slice returns the name of the unit's slice. In such a name, a dash would begin another level.
func (u Unit) Slice() string {
	return "regent-" + strings.NewReplacer("-", `\x2d`, "@", `\x40`, "/", `\x2f`).Replace(string(u)) + ".slice"
}

func (u Unit) cgroup() Cgroup { return Cgroup("/sys/fs/cgroup/regent.slice/" + u.Slice()) }

// Service returns the cgroup of the service itself. It has the unit's mark: see procinfo.Mark.
func (u Unit) Service() Cgroup { return Cgroup(u.cgroup().file(string(u))) }

// cgroups returns the cgroups below the slice, parents first.
func (u Unit) cgroups() (all []Cgroup) {
	if u != "" {
		_ = filepath.WalkDir(string(u.cgroup()), func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() && Cgroup(path) != u.cgroup() {
				all = append(all, Cgroup(path))
			}
			return nil
		})
	}
	return all
}

// Processes returns the processes in the slice, and in the logins that the unit has opened.
func (u Unit) Processes() []int {
	if u == "" {
		return nil
	}
	// logind may move a process out of the slice meanwhile, and the node may move one back.
	pids := u.ProcessesInSlice()
	pids = append(pids, processesInLogins(u.Service())...)
	pids = append(pids, u.ProcessesInSlice()...)
	slices.Sort(pids)
	return slices.Compact(pids)
}

// ProcessesInSlice is cheaper than Processes, and lacks the logins.
func (u Unit) ProcessesInSlice() (pids []int) {
	if pids, ok := u.processesOfService(); ok {
		return pids
	}
	for _, c := range u.cgroups() {
		pids = append(pids, procinfo.PIDsIn(c.file("cgroup.procs"))...)
	}
	return pids
}

// processesOfService saves the search for cgroups if the slice has only that of the service.
func (u Unit) processesOfService() (pids []int, ok bool) {
	if stat, _ := os.ReadFile(u.cgroup().file("cgroup.stat")); !strings.HasPrefix(string(stat), "nr_descendants 1\n") {
		return nil, false
	}
	pids = procinfo.PIDsIn(u.Service().file("cgroup.procs"))
	return pids, len(pids) > 0
}

// Seal kills the unit, removes its cgroup and forbids a new one. A kill alone is not enough: systemd may be halfway through
// a start, and would go on with it. Repeat Seal until Gone.
func (u Unit) Seal() {
	if u == "" {
		return
	}
	_ = writeValue(u.cgroup().file("cgroup.max.descendants"), 0)
	u.cgroup().Kill()
	killLogins(u.Service())
	u.endPause()
	for _, c := range slices.Backward(u.cgroups()) {
		_ = os.Remove(string(c))
	}
}

// Unseal lets systemd start processes in the slice again. The unit must be stopped, and its gate closed.
func (u Unit) Unseal() {
	_ = writeValue(u.cgroup().file("cgroup.max.descendants"), "max")
	_ = writeValue(u.cgroup().file("cgroup.max.depth"), "max") // a freeze may have left it
	u.endPause()
}

// endPause is for a pause whose node has died together with its warden.
func (u Unit) endPause() { _ = writeValue(u.cgroup().file("cgroup.freeze"), 0) }

// Gone reports whether the unit has no process, and no start is past the gate. If that can't be checked, the answer is no.
func (u Unit) Gone() bool {
	if u == "" {
		return true
	}
	if len(processesInLogins(u.Service())) > 0 {
		return false
	}
	stat, err := os.ReadFile(u.cgroup().file("cgroup.stat"))
	return os.IsNotExist(err) || strings.HasPrefix(string(stat), "nr_descendants 0\n")
}
