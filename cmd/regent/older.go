package main

import (
	"context"
	"errors"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// During an upgrade, some nodes may not know the start and the stop of the whole cluster. The commands then
// ask each node.

// orderInCluster starts or stops an app in the whole cluster. If an older node prevents that, it warns, and the
// caller must ask each node. Such a node calls a valid order a bad request, and newer nodes name it.
func (c *client) orderInCluster(ctx context.Context, doc *status.Document, r service.Request) (after *status.Document, older bool, err error) {
	r.Cluster = true
	after, err = c.order(ctx, doc, r)
	if older = errors.Is(err, machine.RefuseOlder) || service.Code(err) == service.CodeBadRequest; older {
		warnf(c.command, "some nodes run an older regent, so this command lasts only until they restart. After the upgrade, run it again")
	}
	return after, older, err
}

// nodesToStart returns the nodes of an app's list that are up. A local app has no list, and starts on
// all nodes that are not hidden.
func nodesToStart(doc *status.Document, a *status.App) []node.Name {
	listed := slices.Concat(a.Nodes...)
	return doc.NodesWhere(func(n status.Node) bool {
		return n.State == status.NodeUp && (slices.Contains(listed, n.Name) || a.Local() && !n.Hidden)
	})
}

func (c *client) startOnEach(ctx context.Context, nodes []node.Name, r service.Request) error {
	if len(nodes) == 0 {
		return failure("start "+string(r.App), "no node of the app's list is up. To see the list, run: regent status")
	}
	_, err := c.askAll(ctx, nodes, r)
	return err
}

// stopOnEach stops an app where it runs. Then it stops the app on the standbys, so that they don't take
// over later.
func (c *client) stopOnEach(ctx context.Context, doc *status.Document, a *status.App) error {
	var owners, standbys []node.Name
	for _, n := range doc.Nodes {
		switch {
		case n.State != status.NodeUp:
		case n.Name == a.Node || slices.Contains(a.RunningOn, n.Name):
			owners = append(owners, n.Name)
		case slices.Contains(a.StartedOn, n.Name):
			standbys = append(standbys, n.Name)
		}
	}
	for _, nodes := range [][]node.Name{owners, standbys} {
		if _, err := c.askAll(ctx, nodes, service.Request{Verb: service.VerbStop, App: a.Name, All: !a.Local()}); err != nil {
			return err
		}
	}
	return printf(c.command, "%s is stopped\n", a.Name)
}

// refuseForOlderNode keeps an older node from stopping an app that it can't start. The app is as that node sees it, and may be nil.
// Such a node does not say what an app is, nor whether the cause of a failure is still there.
func refuseForOlderNode(a *status.App, n node.Name) error {
	if a == nil || a.What != nil || a.State != status.AppRunning || a.Candidate(n).Standing != status.StandingFailed {
		return nil
	}
	return failure("takeover on "+string(n), "%s stays on %s, because %s is not ready to take over: %s", a.Name, a.Node, n, a.Candidate(n).Error).
		withHint("fix the cause, then run: regent reset " + string(a.Name))
}
