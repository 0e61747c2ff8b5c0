package main

import (
	"context"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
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
			if doc := c.statusFromStore(ctx); doc != nil && len(c.allNodes(ctx)) == 0 && ctx.Err() == nil {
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

// statusFromStore returns nil if the store does not answer, or if only nodes have used it.
func (c *client) statusFromStore(ctx context.Context) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	s, err := kv.Bind(ctx, c.nc, c.storeOptions())
	if err != nil {
		return nil
	}
	singletons, _ := s.ReadSingletons(ctx)
	if config, err := s.Read(ctx, policy.ConfigKey()); err != nil || len(singletons) == 0 && !config.Absent() {
		return nil
	}
	q, _ := s.Quorum(ctx) // after an error, q.OK is false
	return &status.Document{
		Schema: status.Schema, Cluster: c.cluster, Zone: time.Local, Nodes: []status.Node{}, Apps: []status.App{},
		Quorum:     status.Quorum{OK: q.OK, Servers: q.Servers, Leader: q.Leader, Mode: status.External},
		Singletons: candidate.Describe(singletons, policy.TimeOf(time.Now())),
	}
}
