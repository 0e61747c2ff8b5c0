// Package opinion (not for users) finds out whether the quorum is lost, or whether only the node that has answered lacks the store.
// That node may have just started, or use a bad server.
package opinion

import (
	"context"
	"slices"
	"sync"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

const opinionsMax = 5 // nodes that are asked through one server

// HasStore reports whether the node that made a status reaches the store, and so can speak for the cluster.
func HasStore(doc *status.Document) bool {
	return doc.Quorum.OK && doc.WaitFault != fault.NoStore
}

// Second asks a few nodes at once, and returns the first status of a node that has the store. It returns nil as
// soon as all have answered otherwise, or after AskMax. first is the answer so far, and may be nil.
func Second(ctx context.Context, c service.Client, first *status.Document) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	nodes := othersThan(ctx, c, first)
	found := make(chan *status.Document, len(nodes)+1)
	var asking sync.WaitGroup
	for _, n := range nodes {
		asking.Go(func() {
			doc, err := c.Status(ctx, n)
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
func othersThan(ctx context.Context, c service.Client, first *status.Document) []node.Name {
	var nodes []node.Name
	if first != nil {
		nodes = slices.Clone(first.Quorum.Voters)
	}
	if len(nodes) == 0 {
		nodes, _ = c.Discover(ctx) // after an error, nobody is asked
	}
	nodes = slices.DeleteFunc(nodes, func(n node.Name) bool { return first != nil && n == first.Node })
	return nodes[:min(len(nodes), opinionsMax)]
}
