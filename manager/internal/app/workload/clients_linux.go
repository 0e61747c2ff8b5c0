package workload

// Which processes of an app hand work to a daemon, and which guests does this machine have? Package escape judges.

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/escape"
)

// tick is the unit of a process's start time.
const tick = 10 * time.Millisecond

// ClientsAmong judges these processes of an app. It may hang if one of them waits for a disk.
func ClientsAmong(pids []int) (all []escape.Client) {
	for _, p := range withChildren(pids) {
		args := strings.Split(strings.TrimSuffix(procinfo.CommandLine(p.PID), "\x00"), "\x00")
		client, ok := config.ClientOf(args, procinfo.Name(p.PID))
		switch {
		case !ok:
		case procinfo.Depth(p.PID) > procinfo.Depth(procinfo.Self): // in a container of the app, whose daemons end with it
		case client.IsSSH() && procinfo.IsFedBy(p.PID, p.Parent): // the other side ends when its input does
		default:
			age := leaseclock.Slewed() - time.Duration(p.StartTime)*tick
			all = append(all, escape.Client{Process: idOf(p), Client: client, Age: age})
		}
	}
	return all
}

func idOf(p procinfo.Stat) policy.Process { return policy.Process{PID: p.PID, StartTime: p.StartTime} }

// withChildren adds the children that have left the app's cgroup, as rootless podman does. It asks only parents with one
// thread, such as shells and su, because each thread has a list of its own.
func withChildren(pids []int) (all []procinfo.Stat) {
	seen := map[int]bool{}
	for queue := pids[:len(pids):len(pids)]; len(queue) > 0; queue = queue[1:] {
		if seen[queue[0]] {
			continue
		}
		seen[queue[0]] = true
		p, err := procinfo.StatOf(queue[0])
		if err != nil {
			continue
		}
		all = append(all, p)
		if p.Threads == 1 {
			queue = append(queue, procinfo.Children(p.PID)...)
		}
	}
	return all
}

// Guests reads the whole process table. It leaves out the containers of units and projects, which end with their apps.
func Guests() (all []policy.Process) {
	pids, _ := procinfo.All() // without /proc, there are no clients either
	own := procinfo.Depth(procinfo.Self)
	for _, pid := range pids {
		p, err := procinfo.StatOf(pid)
		if err != nil || p.State == 'Z' {
			continue
		}
		beginsContainer := procinfo.Depth(pid) > own && procinfo.Depth(p.Parent) == own
		if !beginsContainer && p.Parent != 1 {
			continue
		}
		cgroups, _ := procinfo.Cgroups(pid)
		dir := string(cgroup.Root.Child(cgroups[""]))
		if strings.HasPrefix(dir, string(samehost.UnitSlices)+"/") {
			continue
		}
		if beginsContainer || isTransientService(filepath.Base(dir)) {
			all = append(all, idOf(p))
		}
	}
	return all
}

func isTransientService(unit string) bool {
	return strings.HasSuffix(unit, ".service") && !disk.Missing(filepath.Join("/run/systemd/transient", unit))
}
