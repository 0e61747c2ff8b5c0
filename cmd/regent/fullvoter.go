package main

// This file lets "regent undrain" wait until the next voter may stop.

import (
	"context"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// voterDownMax is how long the command waits for a voter that does not run. A copy may take any time.
const voterDownMax = time.Minute

// awaitFullVoter returns when a voter is up, and has a complete copy. It also returns if the node is no longer a voter.
func (c *client) awaitFullVoter(ctx context.Context, n node.Name) error {
	defer waitsFor(ctx, step{text: string(n) + " to be a voter with a complete replica"})()
	for seen := time.Now(); ; bus.Sleep(ctx, retryPause) {
		report, err := c.voterReport(ctx)
		i := slices.IndexFunc(report.Voters, func(v voters.Voter) bool { return v.Node == n })
		switch {
		case ctx.Err() != nil:
			return failure("undrain", "%s is not drained, but it is no full voter yet: %w", n, context.Cause(ctx)).withHint("stop no other voter now. To go on waiting, run this command again")
		case err != nil || i < 0:
			return err
		case report.Quorum && report.Voters[i].Complete:
			return printf(c.command, "%s is a full voter: it is up, and its replica is complete\n", n)
		case report.Voters[i].Up:
			seen = time.Now()
		case time.Since(seen) > voterDownMax:
			return failure("undrain", "%s is not drained, but it is down", n).withHint("stop no other voter now. Start that node, and run this command again")
		}
	}
}
