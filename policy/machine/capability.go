package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Capability is the one number by which a node says what it can do. Raise it when other nodes must know of a new
// ability, and compare with it instead of adding a flag to the heartbeat.
type Capability int

// The capabilities. Each includes the earlier ones.
const (
	Unnumbered Capability = iota // version 0.6.0, or an earlier one
	Numbered                     // version 0.7.0: it follows the halt of a member

	currentCapability = Numbered
)

// isTooOld reports whether the node runs a version before 0.7.0.
func (mb *member) isTooOld() bool {
	return mb.known && mb.heartbeat.Capability < Numbered
}

// refuseOldNodes names the nodes that are too old. It uses a remark, because the status of those nodes shows that too.
// Such a node may still claim an app by itself. The records keep that safe, because their rules have never changed.
func (m *Machine) refuseOldNodes() {
	var names []node.Name
	for _, mb := range m.members {
		if mb.isUp() && mb.isTooOld() {
			names = append(names, mb.name)
		}
	}
	remark := Remarked{Kind: trouble.TooOld, Advice: "Upgrade regent there"}
	if len(names) > 0 {
		remark.Text = fmt.Sprintf("a version before 0.7.0 runs on %s, and is refused as a standby", status.JoinFirst(names, 5, ", "))
	}
	before := m.remarks
	remark.apply(m)
	if remark.Text != "" && !slices.Equal(before, m.remarks) {
		m.emit(audit.Event{Type: audit.NodeRefused, Node: names[0], Warning: true, Detail: trouble.Trouble(remark).Sentence()})
	}
}
