package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const retryPause = 200 * time.Millisecond

// open connects for requests to nodes. It uses the login cred.Holder, so that the NATS servers tell
// the nodes where a request comes from.
func (t *target) open(ctx context.Context, warn io.Writer) (*client, error) {
	return t.dial(ctx, cred.Holder, warn)
}

// ask sends a request to a node, and decodes the answer into reply, which may be nil.
func (c *client) ask(ctx context.Context, n node.Name, r service.Request, reply any) error {
	return requestError(n, r.Verb, c.reword(ctx, n, r.App, c.svc.Do(ctx, n, r, reply)))
}

// record asks node n, or any node if n is empty, to write a command into the history. It is for
// commands that send no other request. A failure is only a warning, because these commands also
// help to repair a cluster.
func (t *target) record(ctx context.Context, n node.Name, command string, warn io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	c, err := t.open(ctx, io.Discard)
	if err == nil {
		defer c.close()
		if n = cmp.Or(n, cmp.Or(c.nearNodes()...)); n == "" {
			n = cmp.Or(c.allNodes(ctx)...)
		}
		err = c.svc.Call(ctx, n, service.Request{Verb: service.VerbRecord, Command: command}, nil)
	}
	if err != nil && !errors.Is(err, service.ErrNoNode) {
		fmt.Fprintln(warn, "regent: warning: this command may be missing in the history:", oneLine(err.Error()))
	}
}

// status returns the status of the cluster from the first node that answers.
func (c *client) status(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	var failure error = &ExitError{
		Code: exitNoCluster, Err: fmt.Errorf("no cluster: no node of cluster %q answers", c.svc.Cluster),
		Hint: "NATS answers, but no node does. Check that nodes run, and that --cluster is right",
	}
	nodes, timeout := c.nearNodes(), 4*time.Second // the nearNodes may hang: leave time for the others
	if len(nodes) == 0 {
		nodes = c.allNodes(ctx)
	}
	for {
		doc, err := c.firstStatus(ctx, nodes, timeout)
		failure = cmp.Or(err, failure)
		switch {
		case doc != nil:
			return doc, nil
		case !c.nc.IsConnected() && c.target.expired():
			return nil, c.target.refusedError(bus.ErrRefused)
		case err != nil && service.Code(err) != service.CodeUnavailable, !service.Sleep(ctx, retryPause):
			return nil, failure
		}
		nodes, timeout = append(c.nearNodes(), c.allNodes(ctx)...), reachMax
	}
}

// firstStatus asks one node after the other, and returns the first status or else the last error
// reply. Both are nil if no node answers. A slow node may still answer while the next ones are
// asked, because the status of a large cluster takes long.
func (c *client) firstStatus(ctx context.Context, nodes []node.Name, timeout time.Duration) (_ *status.Document, failure error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	docs, errs := make(chan *status.Document, len(nodes)), make(chan error, len(nodes))
	ask := func(n node.Name) {
		if doc, err := c.svc.Status(ctx, n); err != nil {
			errs <- requestError(n, service.VerbStatus, err)
		} else {
			docs <- doc
		}
	}
	for next, open := 0, len(nodes); open > 0; next++ {
		if next < len(nodes) {
			go ask(nodes[next])
		}
		select {
		case doc := <-docs:
			return doc, nil
		case err := <-errs:
			if open--; service.Code(err) != 0 {
				failure = err
			}
		case <-time.After(service.AskMax):
		}
	}
	return nil, failure
}

// appStatus returns the status of the cluster, and the entry of one app in it.
func (c *client) appStatus(ctx context.Context, app policy.App) (*status.Document, *status.App, error) {
	doc, err := c.status(ctx)
	if err != nil {
		return nil, nil, err
	}
	i := slices.IndexFunc(doc.Apps, func(a status.App) bool { return a.Name == app })
	if i < 0 {
		return nil, nil, &ExitError{Code: exitFailed, Err: unknownApp(app, doc.Apps), Hint: hintNotLoaded}
	}
	return doc, &doc.Apps[i], nil
}

// nearNodes returns the nodes on this machine, and the node whose server the client uses.
func (c *client) nearNodes() (names []node.Name) {
	for _, f := range c.local {
		names = append(names, f.Node)
	}
	if n, err := node.Parse(c.nc.ConnectedServerName()); err == nil {
		names = append(names, n)
	}
	return names
}

func (c *client) allNodes(ctx context.Context) []node.Name {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	names, _ := c.svc.Discover(ctx) // after an error there is no node to ask
	return names
}
