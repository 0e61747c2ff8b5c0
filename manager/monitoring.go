package manager

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// notifierSilence lets a notifier start after its node, and find the node again after a restart of either.
const notifierSilence = 7 * bus.NotifierEvery

// watchMonitoring tells the other nodes whether this machine has a notifier, and this node a port for HTTP. It also passes on
// that a receiver takes no messages.
func (n *Node) watchMonitoring(ctx context.Context) {
	host, _ := os.Hostname() // a notifier also names the nodes of its machine

	const burstMax = 64 // a greeting that does not fit comes again soon
	greetings := make(chan bus.Notifier, burstMax)
	stop, err := n.bus.SubscribeNotifiers(func(from bus.Notifier) { async.Offer(greetings, from) })
	if err != nil { // the connection is closed, so the node ends
		return
	}
	defer stop()
	silence := time.NewTimer(notifierSilence)
	defer silence.Stop()
	var seen, told status.Monitoring
	found := func(notifier status.Presence) {
		seen.Notifier = notifier
		seen.HTTP = status.PresenceOf(n.opts.HTTP != "")
		silence.Reset(notifierSilence)
	}
	refusals := notice.Refusals{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-silence.C:
			found(status.Missing)
		case from := <-greetings:
			refusals.Hear(from.Process, status.Refusal{Host: from.Host, Error: from.Refusal}, time.Now())
			if from.Host == host || slices.Contains(from.Nodes, n.Name()) {
				found(status.Present)
			}
		}
		refusals.Forget(time.Now().Add(-notifierSilence))
		seen.Refusal = refusals.First()
		if seen != told {
			n.agent.Post(machine.MonitoringSeen(seen))
			told = seen
		}
	}
}
