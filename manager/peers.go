package manager

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

func (p *parts) heard(b machine.Heartbeat) {
	p.procs.Heard(proc.Heartbeat{Node: b.Node, RunID: proc.RunID(b.Agent), Hidden: b.Hidden, Leaving: b.Phase == machine.PhaseLeft})
}

const (
	peersEvery = time.Second     // between two rounds of probes
	peersMax   = 3 * time.Second // for one probe, on a busy host
)

// watchPeers finds out why other voters are missing: they refuse this node's cookie, or another
// node listens at their address. It ends when this node has a session.
func (p *parts) watchPeers(ctx context.Context) {
	n := p.node
	var refused time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(peersEvery):
		}
		if p.agent.Status().Session != "" {
			return
		}
		accepts, refuses := p.probePeers(ctx)
		switch {
		case accepts > 0 || refuses == 0:
			refused = time.Time{}
		case refused.IsZero():
			refused = time.Now()
		case time.Since(refused) >= refusedFor:
			n.end(Exit{Code: ExitRefused, Reason: "refused: every node that answers has another cookie", Hint: hintCookie})
			return
		}
	}
}

// nameTaken reports whether the program on this node's port is a node with the same name and the
// same cookie.
func (n *Node) nameTaken(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, nameTakenMax)
	defer cancel()
	c, err := bus.Dial(ctx, n.authority.Get().Access(cred.Cluster).At(n.plan.clientURLs[0]), bus.Options{Name: n.opts.Name})
	if err != nil {
		return false
	}
	defer c.Close()
	return c.NATS().ConnectedServerName() == string(n.plan.self)
}

// nameTakenMax is long enough for a server that has just started on a busy host.
const nameTakenMax = 2 * time.Second

// probePeers asks every other voter whether it accepts this node's cookie.
func (p *parts) probePeers(ctx context.Context) (accepts, refuses int) {
	n := p.node
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, peer := range n.plan.server.Voters {
		if peer.Name == n.opts.Name {
			continue
		}
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, peersMax)
			defer cancel()
			answer := embedded.ProbePeer(ctx, n.authority.Get(), peer.ClusterAddr, peer.Name)
			mu.Lock()
			defer mu.Unlock()
			switch answer.Answer {
			case embedded.Accepts:
				accepts++
			case embedded.OtherCookie:
				refuses++
				p.agent.Post(machine.RefusedBy{Node: node.Name(peer.Name)})
			case embedded.WrongName:
				n.end(Exit{Code: ExitConfig, Reason: fmt.Sprintf("at %s is %s, but the port map says %s", peer.ClusterAddr, answer.Name, peer.Name),
					Hint: "all nodes need the same configuration of nodes, hosts, ports and addresses: regent config check FILE..."})
			}
		})
	}
	wg.Wait()
	return accepts, refuses
}
