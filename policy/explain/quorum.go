package explain

import (
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// badDisks returns the nodes that can't write to their data directory.
func badDisks(d *status.Document) []node.Name {
	return d.NodesWhere(func(n status.Node) bool { return n.BadDisk })
}

// EmptyItFirst is the advice for a node of Quorum.GivenUp.
const EmptyItFirst = "Empty its data directory before you start it: with its old data it can form a second cluster"

// WithoutWarden says what is not protected if a node's warden fails.
const WithoutWarden = "If the node dies or hangs, processes of its apps may live on, and failover waits for the end of its lease"
