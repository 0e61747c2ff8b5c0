package main

import (
	"context"
	"fmt"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/policy/rehearsal"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// awaitClients follows a takeover, until the new owner has run the key "announce" of the app's group with success.
// The owner says when to give up.
func (c *client) awaitClients(ctx context.Context, app policy.App, owner node.Name) error {
	done := func() {}
	defer func() { done() }()
	for isFirst := true; ; isFirst = false {
		doc := c.statusOf(ctx, owner)
		a := doc.FindApp(app)
		if a == nil && isFirst { // the takeover has succeeded, and most apps lack the key
			return nil
		}
		if a == nil || !isFirst && a.Node != owner {
			return failure("takeover", "%s has left %s before its clients have followed", app, owner).withHint("see: regent why " + string(app))
		}
		member := rehearsal.Unannounced(doc, rehearsal.Group(a), owner)
		if member == nil {
			return nil
		}
		if member.Announce == policy.AnnounceOverdue {
			const text = "%s runs on %s, but its clients don't follow. The command announce fails: %s"
			return failure("takeover", text, member.Name, owner, status.OneLine(member.AnnounceError)).
				withHint("the node keeps trying. Repair the command there, or move the app back")
		}
		if isFirst {
			done = waitsFor(ctx, step{text: fmt.Sprintf("the command announce on %s", owner), app: app})
		}
		if !bus.Sleep(ctx, retryPause) {
			return context.Cause(ctx)
		}
	}
}
