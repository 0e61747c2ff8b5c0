package remote

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Is the quorum lost, or does only the node that has answered lack the store? That node may have just started, or use a bad server.

// ClientName is what the NATS servers call the connection of a command.
const ClientName = "regent client"

// BestStatus prefers the status of a node that has the store. If it finds none within AskMax, the first answer stands.
// lacking is the node whose answer it has passed over, or "". The singletons are among the apps.
func (c *Command) BestStatus(ctx context.Context) (_ *status.Document, lacking node.Name, _ error) {
	doc, err := c.statusOfAnyServer(ctx)
	if err != nil {
		return nil, "", err
	}
	first := doc.Node
	if !doc.HasStore() {
		doc = cmp.Or(c.secondOpinion(ctx, doc), doc)
	}
	if first != doc.Node {
		lacking = first
	}
	doc.ShowSingletons()
	return doc, lacking, nil
}

// statusOfAnyServer is like StatusEvenWithoutNodes, but also tries the other servers if no answer has come after AskMax.
func (c *Command) statusOfAnyServer(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithCancel(ctx)
	var other *status.Document
	var asking sync.WaitGroup
	asking.Go(func() {
		if len(c.servers()) > 1 && bus.Sleep(ctx, service.AskMax) {
			other = c.secondOpinion(ctx, nil)
		}
		if other != nil {
			cancel()
		}
	})
	doc, err := c.StatusEvenWithoutNodes(ctx)
	cancel()
	asking.Wait()
	if other != nil {
		return other, nil
	}
	return doc, err
}

// secondOpinion returns the status of a node that has the store, or nil. It asks through the command's own connection,
// and through each other server that the command was given. first may be nil.
func (c Client) secondOpinion(ctx context.Context, first *status.Document) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	var best *status.Document
	var once sync.Once
	offer := func(doc *status.Document) {
		if doc != nil {
			doc.Zone = time.Local
			once.Do(func() { best = doc })
			cancel()
		}
	}
	var asking sync.WaitGroup
	asking.Go(func() { offer(askOthers(ctx, c.Service, first)) })
	if servers := c.servers(); len(servers) > 1 {
		for _, url := range servers {
			asking.Go(func() { offer(c.statusThrough(ctx, url, first)) })
		}
	}
	asking.Wait()
	return best
}

// statusThrough returns nil for the server that the command uses already.
func (c Client) statusThrough(ctx context.Context, url string, first *status.Document) *status.Document {
	conn, err := bus.Dial(ctx, c.Conn.Access().At(url), bus.Options{Name: ClientName, Once: true})
	if err != nil {
		return nil
	}
	defer conn.Close()
	if conn.NATS().ConnectedServerId() == c.Service.Conn.ConnectedServerId() {
		return nil
	}
	through := c
	through.Service.Conn = conn.NATS()
	if first != nil && first.Node != "" {
		return askOthers(ctx, through.Service, first)
	}
	if doc := askOthers(ctx, through.Service, nil); doc != nil || first == nil {
		return doc
	}
	doc := through.StatusFromStore(ctx) // the first answer came from the store too: the cluster has only "regent run"
	if doc == nil || !doc.Quorum.OK {
		return nil
	}
	return doc
}

func (c Client) servers() []string {
	if c.Conn == nil {
		return nil
	}
	return c.Conn.Servers()
}

const opinionsMax = 5 // nodes that are asked through one server

// askOthers asks a few nodes at once, and returns the first status of a node that has the store. It returns nil as
// soon as all have answered otherwise, or after AskMax. first is the answer so far, and may be nil.
func askOthers(ctx context.Context, c service.Client, first *status.Document) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	nodes := othersThan(ctx, c, first)
	found := make(chan *status.Document, len(nodes)+1)
	var asking sync.WaitGroup
	for _, n := range nodes {
		asking.Go(func() {
			doc, err := c.Status(ctx, n)
			if err == nil && doc.HasStore() {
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
