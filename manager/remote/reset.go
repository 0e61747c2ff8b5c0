package remote

import (
	"context"
	"fmt"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// reset makes all nodes of an app forget its failures.
type reset struct{ aboutApp }

func (reset) refresh(ctx context.Context, o *Order) error {
	if o.AcceptSettings {
		o.refreshGroup(ctx)
	}
	return nil
}

func (reset) check(o *Order) error {
	if len(nodesToReset(o.Before, o.app())) == 0 {
		return failure("reset "+string(o.App), "no node of the app's list is up. To see the list, run: regent status")
	}
	return nil
}

func (reset) warnings(o *Order) (lines []string) {
	up := nodesToReset(o.Before, o.app())
	for _, n := range slices.Concat(o.app().Nodes...) {
		if !slices.Contains(up, n) {
			lines = append(lines, fmt.Sprintf("%s is not up, so the app is not reset there", n))
		}
	}
	return lines
}

func (reset) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbReset, App: a.App, AcceptSettings: a.AcceptSettings, ForgetPorts: a.ForgetPorts}
}

func (reset) do(ctx context.Context, o *Order) error {
	nodes := nodesToReset(o.Before, o.app())
	errs := async.Map(nodes, func(n node.Name) error { return o.c.Ask(ctx, n, o.request(), nil) })
	for i, err := range errs {
		if err == nil {
			o.say("%s reset at %s\n", o.App, nodes[i])
		}
	}
	if err := JoinOfNodes(nodes, errs); err != nil {
		return err
	}
	a := o.app()
	for _, s := range a.Settings {
		if o.AcceptSettings && s.State != status.SettingsAccepted {
			o.say("accepted as deliberate: %s\n", explain.SettingsText(a, s))
		}
	}
	if a.State == status.AppStopped {
		o.say("%s is stopped. To start it, run: regent start %[1]s\n", a.Name)
	}
	return nil
}

// nodesToReset returns the nodes of an app's list that are up. A local app has no list, and runs on
// all nodes that are not hidden.
func nodesToReset(doc *status.Document, a *status.App) []node.Name {
	listed := slices.Concat(a.Nodes...)
	return doc.NodesWhere(func(n status.Node) bool {
		return n.State == status.NodeUp && (slices.Contains(listed, n.Name) || a.Local() && !n.Hidden)
	})
}
