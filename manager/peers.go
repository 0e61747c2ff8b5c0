package manager

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// strangersMax limits how many nodes outside the configuration this node listens to, such as hidden
// ones. The protocol remembers every node that it has heard, and anybody can invent node names.
const strangersMax = 256

// beatFilter filters heartbeats for the protocol. It lets through all nodes of the configuration
// and a limited number of others, and removes apps that this node does not know. Use it from one
// goroutine.
type beatFilter struct {
	nodes     map[node.Name]bool
	apps      map[policy.App]bool
	strangers map[node.Name]bool
	status    func() *machine.Status // has the apps that were loaded at run time
	warned    bool                   // the warning about too many strangers was logged
	log       *slog.Logger
}

func newBeatFilter(c *config.Config, status func() *machine.Status, log *slog.Logger) *beatFilter {
	h := &beatFilter{nodes: map[node.Name]bool{}, apps: map[policy.App]bool{}, strangers: map[node.Name]bool{}, status: status, log: log}
	for _, n := range c.Nodes() {
		h.nodes[n] = true
	}
	for i := range c.Apps {
		h.apps[c.Apps[i].Name] = true
	}
	return h
}

// take returns the heartbeat without unknown apps. It returns false if the heartbeat must be
// ignored.
func (h *beatFilter) take(b machine.Heartbeat) (machine.Heartbeat, bool) {
	if !h.nodes[b.Node] && !h.admit(b.Node) {
		return b, false
	}
	b.Apps = h.known(b.Apps)
	return b, true
}

// known copies the known apps to a new list, so that the long one can be freed.
func (h *beatFilter) known(apps []machine.AppHeartbeat) []machine.AppHeartbeat {
	var known []machine.AppHeartbeat
	for _, a := range apps {
		if h.apps[a.App] || h.loadedAtRunTime(a.App) {
			known = append(known, a)
		}
	}
	return known
}

// loadedAtRunTime reports whether the app was loaded at run time.
func (h *beatFilter) loadedAtRunTime(app policy.App) bool {
	_, found := slices.BinarySearchFunc(h.status().Apps, app, func(a status.App, name policy.App) int {
		return strings.Compare(string(a.Name), string(name))
	})
	return found
}

func (h *beatFilter) admit(n node.Name) bool {
	if h.strangers[n] || len(h.strangers) < strangersMax {
		h.strangers[n] = true
		return true
	}
	if !h.warned {
		h.warned = true
		h.log.Warn("too many nodes that are not in the configuration: further ones are not listened to", "node", n)
	}
	return false
}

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
	login, err := n.authority.Get().ConnOptions(cred.Cluster, string(n.plan.self))
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, nameTakenMax)
	defer cancel()
	c, err := bus.Dial(ctx, bus.Options{URLs: n.plan.clientURLs[:1], Login: login})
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
