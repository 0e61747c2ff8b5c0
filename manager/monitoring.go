package manager

import (
	"context"
	"os"
	"slices"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// notifierSilence lets a notifier start after its node, and find the node again after a restart of either.
const notifierSilence = 7 * bus.NotifierEvery

// watchMonitoring tells the other nodes whether this machine has a notifier, and this node a port for HTTP.
func (n *Node) watchMonitoring(ctx context.Context) {
	host, _ := os.Hostname() // a notifier also names the nodes of its machine
	heard := make(chan struct{}, 1)
	stop, err := n.bus.SubscribeNotifiers(func(from bus.Notifier) {
		if from.Host == host || slices.Contains(from.Nodes, n.Name()) {
			async.Offer(heard, struct{}{})
		}
	})
	if err != nil { // the connection is closed, so the node ends
		return
	}
	defer stop()
	var told status.Monitoring
	for {
		isThere := async.ReceiveWithin(ctx, heard, notifierSilence)
		if ctx.Err() != nil {
			return
		}
		seen := status.Monitoring{Notifier: status.PresenceOf(isThere), HTTP: status.PresenceOf(n.opts.HTTP != "")}
		if seen != told {
			n.agent.Post(machine.MonitoringSeen(seen))
			told = seen
		}
	}
}
