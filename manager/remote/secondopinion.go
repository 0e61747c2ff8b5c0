package remote

import (
	"context"
	"slices"
	"sync"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/policy/fault"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Is the quorum lost, or does only the node that answered lack the store? It may have just started, or use a bad server.

const opinionsMax = 5 // nodes that are asked through one server

// HasStore reports whether the node that made a status reaches the store, and so can speak for the cluster.
func HasStore(doc *status.Document) bool {
	return doc.Quorum.OK && doc.WaitFault != fault.NoStore
}

// StatusWithStore asks a few nodes at once, and returns the first status of a node that has the store. It returns nil as
// soon as all have answered otherwise, or after AskMax. first is the answer so far, and may be nil.
func (c Client) StatusWithStore(ctx context.Context, first *status.Document) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	nodes := c.othersThan(ctx, first)
	found := make(chan *status.Document, len(nodes)+1)
	var asking sync.WaitGroup
	for _, n := range nodes {
		asking.Go(func() {
			doc, err := c.Service.Status(ctx, n)
			if err == nil && HasStore(doc) {
				found <- doc
				cancel()
			}
		})
	}
	asking.Wait()
	found <- nil
	return <-found
}

// othersThan prefers the voters: if none of them has the store, no node has.
func (c Client) othersThan(ctx context.Context, first *status.Document) []node.Name {
	var nodes []node.Name
	if first != nil {
		nodes = slices.Clone(first.Quorum.Voters)
	}
	if len(nodes) == 0 {
		nodes = c.AllNodes(ctx)
	}
	nodes = slices.DeleteFunc(nodes, func(n node.Name) bool { return first != nil && n == first.Node })
	return nodes[:min(len(nodes), opinionsMax)]
}
