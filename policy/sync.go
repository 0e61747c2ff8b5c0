package policy

import "github.com/regent/regent/policy/node"

// Sync is the barrier: the nodes that this node waits for when it boots (OTP: sync_nodes_mandatory,
// _optional, _timeout).
type Sync struct {
	Mandatory []node.Name
	Optional  []node.Name
	Timeout   Timeout
	Defined   bool // false: no timeout is configured, and the node waits for nobody
}
