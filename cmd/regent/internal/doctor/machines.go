package doctor

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// This file turns what the nodes have found on their machines into checks.

const (
	hintCgroup  = "let the node write to a cgroup of its own. With systemd, run: systemctl edit regent, and add Delegate=yes to [Service]"
	wardenWorks = "cgroups of version 2 are writable, so the warden can kill everything that an app has started"
)

// Machine checks the machine of one node. The status says which apps the node may have to run.
func Machine(d *status.Document, m *checkup.Machine) []Check {
	there := explain.Troubles(d).Where(func(t trouble.Trouble) bool { return t.Node == m.Node })
	return slices.Concat(checksOf(there), machine(d, m), wardens(d, m), protection(m))
}

func machine(d *status.Document, m *checkup.Machine) []Check {
	of, host := " of "+string(m.Node), "machine "+m.Node.Host()
	return append(programs(d, m), disk("disk"+of, host, m.Disk), slew("clock rate"+of, host, m.SlewPPM))
}

// Machines is like Machine for several nodes, but has only one line for all machines that are fine. It leaves the troubles to Cluster.
func Machines(d *status.Document, answers []Answer) (checks []Check) {
	var examined []*checkup.Machine
	var fine []node.Name
	for _, a := range answers {
		if a.Machine == nil && len(d.Quorum.LostDisks) > 0 && slices.Contains(d.Quorum.Up, a.Node) {
			checks = append(checks, skipped("machine of "+string(a.Node), "%s runs, but has no route to %s", a.Node, d.Node))
			continue
		} else if a.Machine == nil {
			checks = append(checks, a.Unexamined())
			continue
		}
		examined = append(examined, a.Machine)
		problems := slices.DeleteFunc(machine(d, a.Machine), func(c Check) bool { return c.Result == OK || c.Result == Skipped })
		if checks = append(checks, problems...); len(problems) == 0 {
			fine = append(fine, a.Node)
		}
	}
	if len(fine) > 0 {
		checks = append(checks, ok("machines", "the programs and the disk are fine on %s", names(fine)))
	}
	if len(examined) > 0 {
		checks = slices.Concat(checks, wardens(d, examined...), protection(examined...))
	}
	return checks
}

// wardens says nothing if a warden fails, because that is among the troubles.
func wardens(d *status.Document, machines ...*checkup.Machine) []Check {
	if slices.ContainsFunc(machines, func(m *checkup.Machine) bool { return d.FindNode(m.Node).WardenFails }) {
		return nil
	}
	return []Check{powerOfWardens(machines)}
}

func powerOfWardens(machines []*checkup.Machine) Check {
	var none, weak, peers []node.Name
	for _, m := range machines {
		if IsPeer(m.Node) && !m.Warden {
			peers = append(peers, m.Node)
		} else if !m.Warden {
			none = append(none, m.Node)
		} else if !m.Cgroups {
			weak = append(weak, m.Node)
		}
	}
	switch {
	case len(weak) > 0:
		return warning("warden", hintCgroup, "can't kill processes that leave their process group, on %s", names(weak))
	case len(none) > 0:
		return skipped("warden", "no warden runs on %s. If such a node dies, other nodes wait for the end of its lease. The crash of a Go program with regent.Cluster needs no warden", names(none))
	case len(peers) == len(machines):
		return ok("warden", "regent run starts a warden with its command. If regent run is killed, a standby takes over at once")
	}
	return ok("warden", wardenWorks)
}

const hintProtection = "give the node these capabilities. In a container even root may lack them, so add them there, as with --cap-add. " +
	"For another user than root, run: systemctl edit regent, and add to [Service]: AmbientCapabilities=CAP_IPC_LOCK CAP_SYS_NICE CAP_SYS_RESOURCE"

// protection warns of nodes that a busy machine can stall. It says nothing if there are none.
func protection(machines ...*checkup.Machine) []Check {
	var problems []string
	lacks := func(text string, has func(*checkup.Protection) bool) {
		var nodes []node.Name
		for _, m := range machines {
			if m.Protection != nil && !has(m.Protection) {
				nodes = append(nodes, m.Node)
			}
		}
		if len(nodes) > 0 {
			problems = append(problems, fmt.Sprintf(text, names(nodes)))
		}
	}
	lacks("the memory of %s is not locked (needs CAP_IPC_LOCK)", func(p *checkup.Protection) bool { return p.Memory })
	lacks("the OOM killer may choose %s before an app (needs CAP_SYS_RESOURCE)", func(p *checkup.Protection) bool { return p.OOM })
	lacks("apps can take the processor from %s (needs CAP_SYS_NICE)", func(p *checkup.Protection) bool { return p.Processor })
	if len(problems) == 0 {
		return nil
	}
	hint := hintProtection
	if IsPeer(machines[0].Node) {
		hint = strings.NewReplacer("the node", "regent run", "edit regent", "edit YOUR-SERVICE").Replace(hint)
	}
	return []Check{warning("protection", hint, "%s", strings.Join(problems, "; "))}
}

// slew checks how the time service changes the speed of one clock. Leases ignore that change. But if it lasts,
// it corrects a hardware clock with a wrong speed. Each of two clocks may use half of the allowed difference.
func slew(name, host string, ppm *float64) Check {
	const text = "the time service changes the speed of the clock by %+.0f parts per million"
	switch {
	case ppm == nil:
		return skipped(name, "this system does not show the speed of its clock")
	case math.Abs(*ppm) > policy.DriftMax/2*1e6:
		return warning(name, hintRate(host), text+". A passing correction is safe. If it lasts, the hardware clock has a wrong speed; two clocks may differ by at most %s", *ppm, percent(policy.DriftMax))
	}
	return ok(name, text, *ppm)
}

func disk(name, host string, d checkup.Disk) Check {
	dir := trouble.ShellWord(d.Dir)
	makeRoom := fmt.Sprintf("free some space on %s. To see what is used up, run there: df -h %s; df -i %[2]s", host, dir)
	free := appdata.SizeWords(int64(d.Free))
	space := fmt.Sprintf("%s of %s free", free, appdata.SizeWords(int64(d.Total)))
	switch room := d.Room(); {
	case room == checkup.Full:
		return failed(name, makeRoom, "disk full: no space left for %s (%s). The node can't start apps, and a voter can't keep its replica", d.Dir, space)
	case d.Write == checkup.WriteHangs:
		return failed(name, "look for disk errors. On "+host+", run: dmesg", "the disk of %s does not answer", d.Dir)
	case d.Write == checkup.WriteReadOnly:
		return failed(name, "look for disk errors, then mount the disk for writing. On "+host+", run: dmesg; findmnt -T "+dir, "the disk of %s is read-only", d.Dir)
	case d.Write != checkup.WriteOK:
		return failed(name, "let the node's user write there. On "+host+", run: ls -ld "+dir, "%s can't be written", d.Dir)
	case room == checkup.NearlyFull:
		return warning(name, makeRoom, "disk nearly full: %s has %s", d.Dir, space)
	case room == checkup.Small:
		return warning(name, "start the node with --data DIR on a larger disk", "the disk is small: %s has %s, and a voter may need %s", d.Dir, space, appdata.SizeWords(checkup.SpaceMin))
	case d.Total == 0:
		return ok(name, "%s can be written", d.Dir)
	}
	return ok(name, "%s can be written, %s free", d.Dir, free)
}
