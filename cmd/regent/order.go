package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/user"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// An order is a command for the whole cluster that lasts: start, stop, drain, pause and their opposites.
// Any node can take it.

// order gives an order to a node that is up. It returns the status afterwards, or nil if no node answers.
func (c *client) order(ctx context.Context, doc *status.Document, r service.Request) (*status.Document, error) {
	n := doc.Node
	takesOrders := func(s status.Node) bool { return s.State == status.NodeUp && !s.Hidden }
	if i := slices.IndexFunc(doc.Nodes, takesOrders); i >= 0 && !takesOrders(findNode(doc, n)) {
		n = doc.Nodes[i].Name
	}
	r.User = userName()
	if err := r.CheckOrder(); err != nil { // a node's refusal would look like that of an older node
		return nil, usage(r.Verb, "%w", err)
	}
	err := c.ask(ctx, n, r, nil)
	if e, ok := errors.AsType[*ExitError](err); ok {
		e.What = r.Verb // the node that took the order does not matter
		if errors.Is(err, service.ErrNoNode) && findNode(doc, n).Version != thisVersion().Version {
			e.Hint = "the node may run an older regent, which does not know this command. To see the versions, run: regent nodes"
		}
	}
	if err != nil {
		return nil, err
	}
	after, _ := c.firstStatus(ctx, []node.Name{n}, reachMax)
	return after, nil
}

// userName returns who runs this command, as USER@HOST. Nobody checks it.
func userName() string {
	name := cmp.Or(os.Getenv("SUDO_USER"), os.Getenv("USER"))
	if u, err := user.Current(); name == "" && err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	return service.CleanUser(name + "@" + host)
}

// findApp returns an app of the status, or nil. The status may be nil.
func findApp(doc *status.Document, name policy.App) *status.App {
	if doc != nil {
		if i := slices.IndexFunc(doc.Apps, func(a status.App) bool { return a.Name == name }); i >= 0 {
			return &doc.Apps[i]
		}
	}
	return nil
}

// findNode returns a node of the status. The result is empty if the status lacks the node.
func findNode(doc *status.Document, name node.Name) status.Node {
	if i := slices.IndexFunc(doc.Nodes, func(n status.Node) bool { return n.Name == name }); i >= 0 {
		return doc.Nodes[i]
	}
	return status.Node{}
}

// readNode returns a PreRunE that puts the argument NODE into a request.
func readNode(r *service.Request) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		r.Node = node.Name(args[0])
		return checkFlag(title(cmd), r.Node, node.Parse)
	}
}

func addReasonFlag(cmd *cobra.Command, r *service.Request) {
	cmd.Flags().StringVar(&r.Reason, "reason", "", "tell the others why; status and why show this `TEXT`")
}

// setDuration puts the flag --for into a request.
func setDuration(cmd *cobra.Command, r *service.Request, d days) error {
	if r.ForMS = time.Duration(d).Milliseconds(); cmd.Flags().Changed("for") && r.ForMS <= 0 {
		return usage("--for", "must be longer than 0")
	}
	return nil
}
