package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// FilesRead describes this node's configuration files. Only missed.go decides by it.
type FilesRead struct {
	Files policy.Files  // without OtherSpec, NewSpec and Unapplied, which the machine sets
	Specs []policy.Spec // as in the files on disk; empty: the files leave this to the cluster

	AppliesItself bool // the node applies its own specification, so a difference needs no operator
}

// files is what the machine knows about this node's files.
type files struct {
	FilesRead
	known        bool
	comparedWith string // digest of the specification for which OtherSpec is valid; comparing many apps is slow
	missed       missedApplies
}

func (in FilesRead) apply(m *Machine) {
	m.files = files{FilesRead: in, known: true, missed: m.files.missed}
	m.findMissedApplies()
	m.markChanged()
}

// keepComparisonOfFiles spares filesReport the next comparison.
func (m *Machine) keepComparisonOfFiles() { m.files = m.comparedFiles() }

// comparedFiles returns the files, compared with the specification in use.
func (m *facts) comparedFiles() files {
	f, current := m.files, &m.spec.current
	if f.known && m.spec.settled() && f.comparedWith != current.Digest {
		f.Files.OtherSpec, f.comparedWith = len(f.Specs) > 0 && !policy.SameSpecs(f.Specs, current.Specs), current.Digest
		isNew := f.Files.OtherSpec && !(current.Applied && slices.Contains(current.Before, policy.Digest(m.cfg.Cluster, current.Voters, f.Specs)))
		exits := m.exitsIfFilesDiffer(f.Specs)
		f.Files.NewSpec, f.Files.Unapplied = isNew && exits, isNew && !exits
		if f.Files.Unread && f.Files.OtherSpec && current.Digest == m.spec.overruledBy && !f.Files.NewSpec { // as after a rollback
			f.Files.Unapplied = true
		}
	}
	return f
}

// filesReport returns what this node says about its files, or nil.
func (m *facts) filesReport() *policy.Files {
	if !m.files.known {
		return nil
	}
	return new(m.comparedFiles().Files)
}

// filesReports returns what the nodes that are up say about their files.
func (m *facts) filesReports() map[node.Name]*policy.Files {
	reports := map[node.Name]*policy.Files{}
	if own := m.filesReport(); own != nil {
		reports[m.cfg.Self] = own
	}
	for _, mb := range m.members {
		if mb.isUp() && mb.heartbeat.Config != nil {
			reports[mb.name] = mb.heartbeat.Config
		}
	}
	return reports
}
