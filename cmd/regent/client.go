package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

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
		if n = cmp.Or(n, cmp.Or(c.NearNodes()...)); n == "" {
			n = cmp.Or(c.AllNodes(ctx)...)
		}
		err = c.Service.Call(ctx, n, service.Request{Verb: service.VerbRecord, Command: command}, nil)
	}
	if err != nil && !errors.Is(err, service.ErrNoNode) {
		warnf(t.command, "this command may be missing in the history: %v", err)
	}
}

// runWithStatus is like run, and also gives do() the status of the cluster.
func (t *target) runWithStatus(do func(context.Context, *client, *status.Document) error) error {
	return t.run(forRequests, func(ctx context.Context, c *client) error {
		doc, err := c.AwaitStatus(ctx)
		if err != nil {
			return err
		}
		return do(ctx, c, doc)
	})
}

// statusWithSingletons returns the status with the names of "regent run" among the apps.
func (c *client) statusWithSingletons(ctx context.Context) (*status.Document, error) {
	doc, lacking, err := c.BestStatus(ctx)
	if lacking != "" {
		c.warn(string(lacking)+" does not reach the store, so this is the status of "+string(doc.Node), "if that node has not just started, run: regent doctor")
	}
	return doc, err
}

func (c *client) expiredError() error {
	if !c.expired() {
		return nil
	}
	return c.refusedError(bus.ErrRefused)
}

func addOnFlag(cmd *cobra.Command, n *node.Name) {
	cmd.Flags().StringVar((*string)(n), "on", "", "send the command to `NODE` (default: the node on this machine)")
}

// nodeOrLocal returns the chosen node. If that is empty, it returns the only node on this machine.
func (c *client) nodeOrLocal(chosen node.Name) (node.Name, error) {
	const hint = "choose a node with --on NODE"
	switch {
	case chosen != "":
		return chosen, nil
	case len(c.Local) == 0:
		return "", usage(title(c.command), "no node of cluster %q runs on this machine as this user", c.cluster).WithHint(hint)
	case len(c.Local) == 1:
		return c.Local[0], nil
	}
	return "", usage(title(c.command), "several nodes run on this machine: %s", status.Join(c.Local, ", ")).WithHint(hint)
}
