package remote

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// forget removes a lost node or a retired singleton from the status. A name that is valid for both is in Action.Node and in Action.App.
type forget struct{ usual }

func (forget) read(ctx context.Context, c *Command, _ explain.Action) (*status.Document, error) {
	return c.StatusEvenWithoutNodes(ctx)
}

// refresh decides whether the name is that of a node.
func (forget) refresh(ctx context.Context, o *Order) (err error) {
	if o.Node == "" || slices.ContainsFunc(o.Before.Singletons, func(a status.App) bool { return a.Name == o.App }) {
		o.Node = ""
		return nil
	}
	o.App = ""
	if o.Before.Node == "" { // the status is from the store, but only a node can forget another
		o.Before, err = o.c.AwaitStatus(ctx)
	}
	return err
}

func (forget) check(o *Order) error {
	if a := o.app(); a != nil && !a.Singleton {
		return failure("forget", "%s is an app of the nodes", o.App).WithHint("to forget its failures, run: regent reset " + string(o.App))
	}
	return nil
}

func (forget) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbForget, App: a.App, Node: a.Node}
}

// do asks a node if there is one, because a login with a role can't write to the store.
func (forget) do(ctx context.Context, o *Order) error {
	var err error
	if o.Before.Node != "" {
		err = o.c.askAny(ctx, o.Before, o.request())
	} else {
		err = o.c.forgetInStore(ctx, o.App)
	}
	if err != nil {
		return err
	}
	apps := o.Before.Apps
	if i := slices.IndexFunc(apps, func(a status.App) bool { return slices.Contains(slices.Concat(a.Nodes...), o.Node) }); i >= 0 {
		edit := "Remove the node from the file"
		if apps[i].Job != nil { // without the key nodes, a job keeps the voters of the first boot
			edit = "Give the job the key nodes, without that node"
		}
		o.c.warn(fmt.Sprintf("the list of %s still has %s. %s, then run: regent apply FILE", apps[i].Name, o.Node, edit))
	}
	o.say("%s is forgotten\n", cmp.Or(string(o.Node), string(o.App)))
	return nil
}

func (c Client) forgetInStore(ctx context.Context, name policy.App) error {
	refusal, err := c.Store().ForgetSingleton(ctx, name)
	if refusal != "" {
		return failure("forget", "%s", refusal)
	}
	return err
}
