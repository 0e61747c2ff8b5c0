package main

import (
	"context"

	"github.com/regent/regent/policy/status"
)

// statusWithSingletons returns the status with the names of "regent run" among the apps.
func (c *client) statusWithSingletons(ctx context.Context) (*status.Document, error) {
	doc, err := c.statusEvenWithoutNodes(ctx)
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
