package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// requestFlags are the flags of a command that sends a request to nodes.
type requestFlags struct {
	target
	node    node.Name       // --on; empty: the node on this machine
	request service.Request // of an appCommand
}

func (f *requestFlags) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(&f.node), "on", "", "send the command to `NODE` (default: the node on this machine)")
	f.target.bind(cmd)
}

// send sends a request to the chosen node. After success it prints doneText and the node's name.
func (f *requestFlags) send(r service.Request, doneText string) error {
	if err := checkFlag("--"+nodeFlagOf(f.command), f.node, node.Parse); err != nil {
		return err
	}
	return f.run(forRequests, func(ctx context.Context, c *client) (err error) {
		if f.node, err = c.nodeOrLocal(f.node); err != nil {
			return err
		}
		var lag string
		var doc *status.Document // before a takeover
		switch r.Verb {
		case service.VerbStart:
			c.warnIfUnlisted(ctx, f.node, r.App)
		case service.VerbTakeover:
			doc, _ = c.remote().FirstStatus(ctx, []node.Name{f.node}, service.AskMax)
			c.warnIfUnlike(c.withFreshGroup(ctx, doc, r.App), r.App, f.node)
			lag = lagText(doc.FindApp(r.App), f.node)
		}
		if err := c.ask(ctx, f.node, r, nil); err != nil {
			return err
		}
		if r.Verb == service.VerbTakeover {
			if err := c.awaitClients(ctx, doc, r.App, f.node); err != nil {
				return err
			}
		}
		return printf(f.command, "%s %s%s\n", doneText, f.node, lag)
	})
}

// appAction carries out a request about an app in the whole cluster. It gets the status, and the app's entry in it.
type appAction func(*client, context.Context, *status.Document, *status.App, service.Request) error

// appCommand makes cmd send a request about the app in its argument. If the user has chosen a node, that node gets
// the request, and doneText follows the app's name. Otherwise the command calls inCluster().
func (f *requestFlags) appCommand(verb, doneText string, inCluster appAction, cmd *cobra.Command) *cobra.Command {
	r := &f.request
	r.Verb = verb
	cmd.Annotations, cmd.PreRunE = changes(access.Operator), readApp(&r.App)
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := checkFlag("--type", r.Type, policy.ParseRestartType); err != nil {
			return err
		}
		if f.node != "" {
			return f.send(*r, string(r.App)+" "+doneText)
		}
		return f.run(forRequests, func(ctx context.Context, c *client) error {
			doc, a, err := c.appStatus(ctx, r.App)
			if err != nil {
				return err
			}
			return inCluster(c, ctx, doc, a, *r)
		})
	}
	return cmd
}

// warnIfUnlisted warns that a start on node n will never run the app there. Erlang accepts such a start, so it is no error.
func (c *client) warnIfUnlisted(ctx context.Context, n node.Name, app policy.App) {
	doc, _ := c.remote().FirstStatus(ctx, []node.Name{n}, service.AskMax)
	a := doc.FindApp(app)
	if a == nil {
		return // the start reports the cause
	}
	if listed := slices.Concat(a.Nodes...); !a.Local() && !slices.Contains(listed, n) {
		warnf(c.command, "%s is not in the list of %s, so the app will never run there. %s", n, app, config.SuggestNode(n, listed))
	}
}

// nodeOrLocal returns the chosen node. If that is empty, it returns the only node on this machine.
func (c *client) nodeOrLocal(chosen node.Name) (node.Name, error) {
	const hint = "choose a node with --on NODE"
	switch {
	case chosen != "":
		return chosen, nil
	case len(c.local) == 0:
		return "", usage(title(c.command), "no node of cluster %q runs on this machine as this user", c.cluster).withHint(hint)
	case len(c.local) == 1:
		return c.local[0], nil
	}
	return "", usage(title(c.command), "several nodes run on this machine: %s", status.Join(c.local, ", ")).withHint(hint)
}

// askAll sends a request to all nodes at once, and returns the nodes that have carried it out. A node
// that had nothing to do is an error only if no node has succeeded.
func (c *client) askAll(ctx context.Context, nodes []node.Name, r service.Request) (succeeded []node.Name, _ error) {
	errs := async.Map(nodes, func(n node.Name) error { return c.ask(ctx, n, r, nil) })
	for i, err := range errs {
		if err == nil {
			succeeded = append(succeeded, nodes[i])
		}
	}
	mergeEqualErrors(nodes, errs)
	if len(succeeded) > 0 {
		errs = slices.DeleteFunc(errs, r.AlreadyDone)
	}
	return succeeded, joinErrors(errs)
}

// mergeEqualErrors lets one error name all nodes that gave the same answer, and sets the others to nil.
// Other nodes quote a failure with the name of its node. That counts as the same answer, and is kept.
func mergeEqualErrors(nodes []node.Name, errs []error) {
	seen := map[string]*ExitError{}
	for i, err := range errs {
		e, ok := errors.AsType[*ExitError](err)
		if !ok {
			continue
		}
		text := e.Err.Error()
		for _, n := range nodes {
			text = strings.Replace(text, ": "+string(n)+": ", ": ", 1)
		}
		first := seen[text]
		if first == nil {
			seen[text] = e
			continue
		}
		first.What, errs[i] = first.What+", "+string(nodes[i]), nil
		if text != e.Err.Error() {
			first.Err = e.Err
		}
	}
}
