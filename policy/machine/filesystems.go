package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Do all nodes of an app see the same disk? The answer is only a warning in the status. It forbids no start, because
// an operator may have replaced the disk.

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
}

func (m *Machine) fileSystemsOn(n node.Name) []FileSystem {
	if n == m.cfg.Self {
		return m.fileSystems
	}
	if mb := m.memberOf[n]; mb != nil && mb.isUp() {
		return mb.heartbeat.FileSystems
	}
	return nil
}

// otherDisks returns a remark for each app of which a node sees another file system than the owner.
func (m *Machine) otherDisks(n node.Name) (remarks status.Remarks) {
	for _, seen := range m.fileSystemsOn(n) {
		if by, uuid := m.leadingUUID(seen); by != "" && uuid != seen.UUID {
			text := fmt.Sprintf("its disk for %s is not that of %s: the file system has the UUID %s, not %s. Connect the same disk to all machines, or correct mount.device",
				seen.Path, by, seen.UUID, uuid)
			remarks = remarks.With(status.Remark{App: seen.App, Kind: status.RemarkOtherDisk, Text: text})
		}
	}
	return remarks
}

// leadingUUID returns what the owner reads on the same mount, or else the first node of the list that can read it.
func (m *Machine) leadingUUID(mount FileSystem) (by node.Name, uuid string) {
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
