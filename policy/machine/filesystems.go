package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Do all nodes of an app see the same disk? The stamp has the last word, but a node reads it only after a mount, which writes.
// So a node does not claim an app if it sees the disk of another app, nor while the app runs elsewhere on another disk.
// A disk that is merely new forbids no start of a free app, because an operator may have replaced the old one.

// FileSystem is what a node reads on the device of a mount.
type FileSystem struct {
	App  policy.App `json:"app"`
	Path string     `json:"path"`
	UUID string     `json:"uuid"`
}

// FileSystemsMax keeps heartbeats small.
const FileSystemsMax = 64

// FileSystemsRead has all file systems that this node can read, sorted by app.
type FileSystemsRead []FileSystem

func (in FileSystemsRead) apply(m *Machine) {
	m.fileSystems = in[:min(len(in), FileSystemsMax)]
	m.markChanged()
	m.touchNode(m.self)
	m.touchAll()
}

func (m *facts) fileSystemsOn(n node.Name) []FileSystem {
	if n == m.cfg.Self {
		return m.fileSystems
	}
	if mb := m.memberOf[n]; mb != nil && mb.isUp() {
		return mb.heartbeat.FileSystems
	}
	return nil
}

// otherDisks returns a remark for each app of which a node sees another file system than the owner.
func (m *facts) otherDisks(n node.Name) (remarks status.Remarks) {
	for _, seen := range m.fileSystemsOn(n) {
		if by, uuid := m.leadingUUID(seen); by != "" && uuid != seen.UUID {
			text := fmt.Sprintf("its disk for %s is not that of %s: the file system has the UUID %s, not %s", seen.Path, by, seen.UUID, uuid)
			found := trouble.Trouble{App: seen.App, Kind: trouble.OtherDisk, Text: text, Advice: "Connect the same disk to all machines, or correct mount.device"}
			remarks = remarks.With(status.RemarkOf(found, 0))
		}
	}
	return remarks
}

// leadingUUID returns what the owner reads on the same mount, or else the first node of the list that can read it.
func (m *facts) leadingUUID(mount FileSystem) (by node.Name, uuid string) {
	a := m.findApp(mount.App)
	if a == nil || a.Spec == nil {
		return "", ""
	}
	nodes := a.Spec.Nodes()
	if a.rec != nil {
		nodes = slices.Concat([]node.Name{a.rec.Owner.Node}, nodes)
	}
	for _, n := range nodes {
		for _, f := range m.fileSystemsOn(n) {
			if f.App == mount.App && f.Path == mount.Path {
				return n, f.UUID
			}
		}
	}
	return "", ""
}

// lastRead is like fileSystemsOn, but also has what a node said before it went down.
func (m *facts) lastRead(n node.Name) []FileSystem {
	if mb := m.memberOf[n]; mb != nil && n != m.cfg.Self {
		return mb.heartbeat.FileSystems
	}
	return m.fileSystemsOn(n)
}

func (f FileSystem) isSameMount(other FileSystem) bool {
	return f.App == other.App && f.Path == other.Path
}

// uuidOn returns what node n has last read on the same mount, or "".
func (m *facts) uuidOn(n node.Name, mount FileSystem) string {
	all := m.lastRead(n)
	if i := slices.IndexFunc(all, mount.isSameMount); i >= 0 {
		return all[i].UUID
	}
	return ""
}

// diskHome returns the node that has the app's disks, or has had them until a move that is under way. It may be empty.
func (m *facts) diskHome(name policy.App) node.Name {
	a := m.findApp(name)
	switch {
	case a == nil || a.rec == nil:
		return ""
	case !a.rec.Owner.Empty():
		return a.rec.Owner.Node
	case a.rec.Error != "": // that node may have the wrong disk
		return ""
	}
	return a.home()
}

// wrongDisk returns why a disk keeps this node from claiming the app, or "".
func (m *facts) wrongDisk(a *app) string {
	if len(m.fileSystems) == 0 || !a.listed(m.cfg.Self) || m.head(a).claim != nil {
		return ""
	}
	for _, own := range m.fileSystems {
		if own.App != a.App {
			continue
		}
		if other := m.otherAppOn(own); other != "" && !m.isConfirmed(a, own) {
			return fmt.Sprintf("its disk for %s has the UUID of a disk of %s, and not even regent accept mounts that. Correct mount.device, or give a clone a new UUID", own.Path, other)
		}
		owner := m.liveOwner(a)
		if uuid := m.uuidOn(owner, own); uuid != "" && uuid != own.UUID && a.rec.Phase != policy.PhaseStarting {
			return fmt.Sprintf("its disk for %s is not that of %s", own.Path, owner)
		}
	}
	return ""
}

// otherAppOn returns another app that uses a file system with the same UUID, or "".
func (m *facts) otherAppOn(own FileSystem) policy.App {
	return m.findRead(func(n node.Name, f FileSystem) bool {
		return f.UUID == own.UUID && f.App != own.App && m.diskHome(f.App) == n
	})
}

// isConfirmed reports whether another node reads the same UUID on the app's device. The disks of two apps may be clones of one
// image. If the app's home has told what it reads, only that counts.
func (m *facts) isConfirmed(a *app, own FileSystem) bool {
	if home := m.diskHome(a.App); home != m.cfg.Self && m.uuidOn(home, own) != "" {
		return m.uuidOn(home, own) == own.UUID
	}
	return slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool { return n != m.cfg.Self && m.uuidOn(n, own) == own.UUID })
}

// findRead returns the app of the first file system that any node has last read, and that fits. It may be empty.
func (m *facts) findRead(fits func(node.Name, FileSystem) bool) policy.App {
	on := func(n node.Name) policy.App {
		for _, f := range m.lastRead(n) {
			if fits(n, f) {
				return f.App
			}
		}
		return ""
	}
	found := on(m.cfg.Self)
	for i := 0; found == "" && i < len(m.members); i++ {
		found = on(m.members[i].name)
	}
	return found
}

// diskDependsOnPeers reports whether wrongDisk may change when an app moves, or when a node comes or goes.
func (m *facts) diskDependsOnPeers(a *app) bool {
	return slices.ContainsFunc(m.fileSystems, func(own FileSystem) bool {
		return own.App == a.App && m.findRead(func(_ node.Name, f FileSystem) bool { return f.isSameMount(own) != (f.UUID == own.UUID) }) != ""
	})
}

// seesOnlyOtherDisks reports whether node n has other file systems behind all devices of the app than this node. What n holds is
// then none of the disks that this node would mount. A node that is not in the app's list judges for the app's home.
func (m *facts) seesOnlyOtherDisks(n node.Name, name policy.App) (differs bool) {
	judge := m.cfg.Self
	if a := m.findApp(name); a != nil && !a.listed(judge) {
		judge = m.diskHome(name)
	}
	for _, own := range m.lastRead(judge) {
		if own.App != name {
			continue
		}
		if uuid := m.uuidOn(n, own); uuid == "" || uuid == own.UUID {
			return false
		}
		differs = true
	}
	return differs
}
