package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const retryPause = 200 * time.Millisecond

// ask sends a request to a node, and decodes the answer into reply, which may be nil.
func (c *client) ask(ctx context.Context, n node.Name, r service.Request, reply any) error {
	defer waitsFor(ctx, step{node: n, app: r.App})()
	defer c.watchRemarks(ctx, n, r)()
	return requestError(n, r.Verb, c.explainRefusal(ctx, n, r.App, c.svc.Do(ctx, n, r, reply)))
}

// addToHistory asks node n, or any node if n is empty, to write a command into the history. It is for
// commands that send no other request. A failure is only a warning, because these commands also
// help to repair a cluster.
func (t *target) addToHistory(ctx context.Context, n node.Name, command string) {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	t.quiet = true // the command's first connection has printed the warnings
	c, err := t.dial(ctx, forRequests)
	if err == nil {
		defer c.close()
		if n = cmp.Or(n, cmp.Or(c.remote().NearNodes()...)); n == "" {
			n = cmp.Or(c.remote().AllNodes(ctx)...)
		}
		err = c.svc.Call(ctx, n, service.Request{Verb: service.VerbRecord, Command: command}, nil)
	}
	if err != nil && !errors.Is(err, service.ErrNoNode) {
		warnf(t.command, "this command may be missing in the history: %v", err)
	}
}

// runWithStatus is like run, and also gives do() the status of the cluster.
func (t *target) runWithStatus(do func(context.Context, *client, *status.Document) error) error {
	return t.run(forRequests, func(ctx context.Context, c *client) error {
		doc, err := c.status(ctx)
		if err != nil {
			return err
		}
		return do(ctx, c, doc)
	})
}

// status returns the status of the cluster from the first node that answers.
func (c *client) status(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	var lastErr error = &ExitError{
		Code: exitNoCluster, Err: fmt.Errorf("no cluster: no node of cluster %q answers", c.svc.Cluster),
		Hint: "NATS answers, but no node does. Check that nodes run, and that --cluster is right",
	}
	nodes, timeout := c.remote().NearNodes(), 4*time.Second // these nodes may hang: leave time for the others
	if len(nodes) == 0 {
		nodes = c.remote().AllNodes(ctx)
	}
	for {
		doc, err := c.remote().FirstStatus(ctx, nodes, timeout)
		if refusal, ok := errors.AsType[remote.NodeError](err); ok {
			lastErr = requestError(refusal.Node, service.VerbStatus, refusal.Err)
		}
		switch {
		case doc != nil:
			doc.Zone = time.Local
			c.firstStatus.CompareAndSwap(nil, doc)
			return doc, nil
		case !c.nc.IsConnected() && c.expired():
			return nil, c.refusedError(bus.ErrRefused)
		case err != nil && service.Code(err) != service.CodeUnavailable, !bus.Sleep(ctx, retryPause):
			return nil, lastErr
		}
		nodes, timeout = append(c.remote().NearNodes(), c.remote().AllNodes(ctx)...), reachMax
	}
}

// statusWithSingletons returns the status with the names of "regent run" among the apps.
func (c *client) statusWithSingletons(ctx context.Context) (*status.Document, error) {
	doc, err := c.bestStatus(ctx)
	if err == nil {
		doc.ShowSingletons()
	}
	return doc, err
}

// statusEvenWithoutNodes is like status. But an external NATS may have candidates of "regent run" and no node.
// The command then reads the store itself.
func (c *client) statusEvenWithoutNodes(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fromStore := make(chan *status.Document, 1)
	if !c.onVoters() && c.who.Role == "" {
		go func() {
			if doc := c.remote().StatusFromStore(ctx); doc != nil && len(c.remote().AllNodes(ctx)) == 0 && ctx.Err() == nil {
				doc.OpenServer = bus.ClearText(c.nc) != "" && c.conn.NeedsNoLogin(ctx)
				fromStore <- doc
				cancel()
			}
		}()
	}
	doc, err := c.status(ctx)
	if err != nil && len(fromStore) > 0 {
		return <-fromStore, nil
	}
	return doc, err
}

// appStatus returns the status of the cluster, and the entry of one app in it.
func (c *client) appStatus(ctx context.Context, app policy.App) (*status.Document, *status.App, error) {
	doc, err := c.statusEvenWithoutNodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	a, err := requireApp(doc, app)
	return doc, a, err
}

func requireApp(doc *status.Document, app policy.App) (*status.App, error) {
	if a := doc.FindApp(app); a != nil {
		return a, nil
	}
	if slices.ContainsFunc(doc.Singletons, func(a status.App) bool { return a.Name == app }) {
		const hint = "start and stop the processes of regent run instead. To list them, run: regent why "
		return nil, failure("", "%s belongs to regent run, so the nodes don't control it", app).withHint(hint + string(app))
	}
	if doc.Node == "" {
		err := fmt.Errorf("no node of cluster %q answers, and %s has not run under regent run", doc.Cluster, app)
		return nil, &ExitError{Code: exitNoCluster, Err: err, Hint: "start the nodes. Or, on a new NATS, wait: the first candidate starts after one lease"}
	}
	return nil, &ExitError{Code: exitFailed, Err: unknownApp(app, doc.Apps), Hint: hintNotLoaded}
}

// onVoters reports whether the client's server is inside a regent node.
func (c *client) onVoters() bool {
	_, err := node.Parse(c.nc.ConnectedServerName())
	return err == nil
}

// remote returns the functions that commands have in common with the page.
func (c *client) remote() remote.Client {
	return remote.Client{Service: c.svc, APIPrefix: c.apiPrefix, Local: c.local}
}
