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

// statusWithSingletons is like status, but lists the names of "regent run" among the apps. An external NATS may
// have such names and no node. The command then reads the store itself.
func (c *client) statusWithSingletons(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fromStore := make(chan *status.Document, 1)
	if len(c.nearNodes()) == 0 && c.who.Role == "" {
		go func() {
			if doc := c.statusFromStore(ctx); doc != nil && len(c.allNodes(ctx)) == 0 && ctx.Err() == nil {
				fromStore <- doc
				cancel()
			}
		}()
	}
	doc, err := c.status(ctx)
	if err == nil {
		doc.ShowSingletons()
	} else if len(fromStore) > 0 {
		return <-fromStore, nil
	}
	return doc, err
}

// statusFromStore returns nil if the store does not answer, or has no singleton.
func (c *client) statusFromStore(ctx context.Context) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	s, err := kv.Bind(ctx, c.nc, c.storeOptions())
	if err != nil {
		return nil
	}
	singletons, _ := s.ReadSingletons(ctx)
	if len(singletons) == 0 {
		return nil
	}
	q, _ := s.Quorum(ctx) // after an error, q.OK is false
	return &status.Document{
		Schema: status.Schema, Cluster: c.cluster, Zone: time.Local, Nodes: []status.Node{},
		Quorum: status.Quorum{OK: q.OK, Servers: q.Servers, Leader: q.Leader, Mode: status.External},
		Apps:   append([]status.App{}, candidate.Describe(singletons, policy.TimeOf(time.Now()))...),
	}
}
