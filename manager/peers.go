package manager

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// How does a node with Settings.Peers change the voters? voters.Roster.ForPeers decides.

// functionPeers returns the sorted list of a node.
const functionPeers = "peers"

func peersFunction(peers []node.Name) proc.Func {
	return func(context.Context, *proc.Self, proc.Payload) (any, error) {
		return slices.Sorted(slices.Values(peers)), nil
	}
}

func (n *Node) followPeers(ctx context.Context) {
	var refusal string // the last one in the log
	for bus.SleepToBeat(ctx, time.Second) {
		roster := n.roster.Get()
		want := roster.ForPeers(n.Name(), n.opts.Peers)
		if want == nil || !n.allAgree(ctx, roster.AskedFor(n.opts.Peers)) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, deployPatience)
		_, err := n.voters.Handle(limited, service.Request{Verb: service.VerbSetVoters, Voters: want}, functionPeers)
		cancel()
		if err == nil {
			n.log.Info("all peers have the same new list, so the voters change", "to", voters.List(want))
		} else if ctx.Err() == nil && err.Error() != refusal {
			refusal = err.Error()
			n.log.Warn("the voters can't follow the list of peers yet", "cause", err)
		}
	}
}

func (n *Node) allAgree(ctx context.Context, asked []node.Name) bool {
	ctx, cancel := context.WithTimeout(ctx, deployPatience)
	defer cancel()
	own := slices.Sorted(slices.Values(n.opts.Peers))
	answers := async.Map(asked, func(other node.Name) voters.PeerList {
		theirs, err := proc.Apply[[]node.Name](ctx, n.procs.System, other, functionPeers, nil)
		return voters.PeerList{Of: other, Peers: theirs, IsUp: err == nil || errors.Is(err, proc.ErrNoFunction)}
	})
	return voters.AllAgree(own, answers)
}
