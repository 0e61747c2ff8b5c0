package manager

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// quorumMax limits how long a status waits for the store. After that, the status shows what the
// node knows itself.
const quorumMax = 400 * time.Millisecond

// Status returns the cluster as this node sees it, with the state of the store. The error is
// ErrNotRunning.
func (n *Node) Status(ctx context.Context) (status.Document, error) {
	p := n.running()
	if p == nil {
		return status.Document{}, ErrNotRunning
	}
	ctx, cancel := context.WithTimeout(ctx, quorumMax)
	defer cancel()
	q, err := p.store.quorum(ctx)
	return p.agent.Status().Document(n.opts.Cluster, n.quorum(q, err), n.absentVoters(q, err)), nil
}

// sharedStatus is the newest status for requests over NATS. Requests that wait together share the
// next one, so a thousand cost little more than one.
type sharedStatus struct {
	mu    sync.Mutex // held while a status is made
	begun time.Time
	doc   status.Document
}

func (p *sharedStatus) get(ctx context.Context, n *Node) (status.Document, error) {
	asked := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.begun.After(asked) {
		return p.doc, nil
	}
	begun := time.Now()
	doc, err := n.Status(ctx)
	if err == nil {
		p.begun, p.doc = begun, doc
	}
	return doc, err
}

func (n *Node) quorum(q kv.Quorum, err error) status.Quorum {
	s := status.Quorum{OK: q.OK && err == nil, Servers: q.Servers, Leader: q.Leader, Mode: status.Embedded}
	if n.plan.external {
		s.Mode = status.External
	}
	if s.Servers == 0 {
		s.Servers = len(n.plan.voters)
	}
	s.Behind = n.copy.behind(clock{}.Now())
	return s
}

// absentVoters returns the voters that are down, as far as the store or this node's server knows.
func (n *Node) absentVoters(q kv.Quorum, err error) []node.Name {
	var absent []node.Name
	for _, p := range q.Peers {
		if p.Offline {
			absent = append(absent, node.Name(p.Name))
		}
	}
	if err == nil {
		return absent
	}
	if p := n.running(); p != nil && p.server != nil {
		for _, name := range p.server.Missing() {
			absent = append(absent, node.Name(name))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(absent)))
}
