package main

import (
	"context"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote/opinion"
	"github.com/regent/regent/policy/status"
)

// Whose status does a command show if the first node lacks the store, or the first server leads to no node?

// bestStatus prefers the status of a node that has the store. If it finds none within AskMax, the first answer stands.
func (c *client) bestStatus(ctx context.Context) (*status.Document, error) {
	first, err := c.statusOfAnyServer(ctx)
	if err != nil || opinion.HasStore(first) {
		return first, err
	}
	better := c.secondOpinion(ctx, first)
	if better == nil {
		return first, nil
	}
	if first.Node != "" && first.Node != better.Node {
		c.warn(string(first.Node)+" does not reach the store, so this is the status of "+string(better.Node), "if that node has not just started, run: regent doctor")
	}
	return better, nil
}

// statusOfAnyServer is like statusEvenWithoutNodes, but also tries the other servers if no answer has come after AskMax.
func (c *client) statusOfAnyServer(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithCancel(ctx)
	var other *status.Document
	var asking sync.WaitGroup
	asking.Go(func() {
		if len(c.conn.Servers()) > 1 && bus.Sleep(ctx, service.AskMax) {
			other = c.secondOpinion(ctx, nil)
		}
		if other != nil {
			cancel()
		}
	})
	doc, err := c.statusEvenWithoutNodes(ctx)
	cancel()
	asking.Wait()
	if other != nil {
		return other, nil
	}
	return doc, err
}

// secondOpinion returns the status of a node that has the store, or nil. It asks through the command's own connection,
// and through each other server that the command was given. first may be nil.
func (c *client) secondOpinion(ctx context.Context, first *status.Document) *status.Document {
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
	asking.Go(func() { offer(opinion.Second(ctx, c.svc, first)) })
	if servers := c.conn.Servers(); len(servers) > 1 {
		for _, url := range servers {
			asking.Go(func() { offer(c.statusThrough(ctx, url, first)) })
		}
	}
	asking.Wait()
	return best
}

// statusThrough returns nil for the server that the command uses already.
func (c *client) statusThrough(ctx context.Context, url string, first *status.Document) *status.Document {
	conn, err := bus.Dial(ctx, c.conn.Access().At(url), bus.Options{Name: clientName, Once: true})
	if err != nil {
		return nil
	}
	defer conn.Close()
	if conn.NATS().ConnectedServerId() == c.nc.ConnectedServerId() {
		return nil
	}
	through := c.remote()
	through.Service.Conn = conn.NATS()
	if first != nil && first.Node != "" {
		return opinion.Second(ctx, through.Service, first)
	}
	if doc := opinion.Second(ctx, through.Service, nil); doc != nil || first == nil {
		return doc
	}
	doc := through.StatusFromStore(ctx) // the first answer came from the store too: the cluster has only "regent run"
	if doc == nil || !doc.Quorum.OK {
		return nil
	}
	return doc
}
