package cgroup

// In which cgroup was this process started, and how does it make room there for limits?

import (
	"cmp"
	"os"
	"strings"
	"sync"

	"github.com/regent/regent/internal/host/procinfo"
)

// LeafName is the child of Home for this process itself. See MakeRoomFor.
const LeafName = "regent-node"

// controlLeaf is the cgroup in which systemd runs ExecStopPost, if the service has Delegate=yes.
const controlLeaf = ".control"

// homes returns the cgroup in which this process was started, for each mounted tree.
var homes = sync.OnceValue(func() map[Controller]Dir {
	own, _ := procinfo.Cgroups(procinfo.Self)
	return findHomes(procinfo.Mounts(procinfo.Self), own)
})

// Home returns the cgroup of version 2 in which this process was started. It is empty if that tree is not mounted.
func Home() Dir { return homes()[version2] }

// FindTrees does in advance what the first kill of a cgroup would have to do.
func FindTrees() { homes() }

func findHomes(mounts []procinfo.Mount, own map[string]string) map[Controller]Dir {
	found := map[Controller]Dir{}
	for _, m := range mounts {
		names := m.Options
		if m.Type == "cgroup2" {
			names = string(version2)
		} else if m.Type != "cgroup" {
			continue
		}
		for name := range strings.SplitSeq(names, ",") {
			if path, ok := own[name]; ok && found[Controller(name)] == "" {
				path = strings.TrimSuffix(path, "/"+controlLeaf)
				path = strings.TrimSuffix(path, "/"+LeafName) + "/"
				found[Controller(name)] = Dir(m.Path).Child(strings.TrimPrefix(path, m.Root+"/")) // a container sees a part of the tree
			}
		}
	}
	return found
}

func (c Controller) inVersion1() bool { return homes()[c] != "" }

func (c Controller) home() Dir { return cmp.Or(homes()[c], Home()) }

// MakeRoomFor moves this process into a child of its cgroup, if these limits need that. In
// version 2, a cgroup that has processes can't limit its children. Call it before this process starts
// others. After a failure, Limiter.Create fails too, and reports it.
func MakeRoomFor(l Limits) {
	for _, c := range l.controllers() {
		if home := c.home(); home != "" && !c.inVersion1() && home.occupied() {
			moveToLeaf(home)
		}
	}
}

// moveToLeaf also moves process 1 of a container, if that has started this process, and nothing else runs beside them.
func moveToLeaf(home Dir) {
	leaf := home.Child(LeafName)
	_ = leaf.Create(0o755)
	_ = leaf.Add(os.Getpid())
	if os.Getppid() == 1 && home.read("cgroup.procs") == "1" {
		_ = leaf.Add(1)
	}
}

// IsInLeaf reports whether MakeRoomFor has moved this process, or its parent.
func IsInLeaf() bool {
	own, _ := procinfo.Cgroups(procinfo.Self)
	return strings.HasSuffix(own[string(version2)], "/"+LeafName) && Home() != ""
}

// DisableControllers lets the cgroup take processes again. The kernel refuses this while a child uses a controller.
func (d Dir) DisableControllers() {
	for c := range strings.FieldsSeq(d.read("cgroup.subtree_control")) {
		_ = d.write("cgroup.subtree_control", "-"+c)
	}
}

// occupied reports whether a cgroup contains processes, which in version 2 keeps it from limiting its
// children. The root cgroup is exempt from that rule, and is recognized by having no file cgroup.type.
func (d Dir) occupied() bool { return d.read("cgroup.type") != "" && d.read("cgroup.procs") != "" }

// RemoveFromAllTrees removes the empty cgroups with this name below the home of each tree.
func RemoveFromAllTrees(name string) {
	for _, c := range []Controller{version2, Memory, CPU, Tasks} {
		c.home().Child(name).Remove()
	}
}
