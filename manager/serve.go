package manager

import (
	"context"
	"slices"
	"strings"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/policy"
)

// serve starts to answer requests. This works during the barrier and without a quorum too, because
// it needs only core NATS.
func (p *parts) serve(ctx context.Context) error {
	n := p.node
	conn, err := p.conn.dialExtra(ctx, "requests")
	if err != nil {
		return err
	}
	c := control{
		node: n, people: p.people,
		isHolder:    func(key string) bool { return n.authority.Get().IsHolder(key) },
		hasLease:    func() bool { return n.running() != nil && p.agent.Fence() > clock{}.Now() },
		onForbidden: func() { n.refused(refusedCommand) },
	}
	s, err := service.Start(service.Options{
		Conn: conn.NATS(), Cluster: bus.Cluster(n.opts.Cluster), Node: n.plan.self,
		Version: n.opts.Version, Handle: c.handle, Logger: n.log,
		CanWrite: p.canWrite, OnBusy: func() { n.refused(embedded.RefusedFull) },
	})
	if err != nil {
		return err
	}
	p.service = s
	p.stops = append(p.stops, func() { _ = s.Stop() })
	return nil
}

// canWrite reports whether the store has acknowledged one of the last two renewals of the lease.
func (p *parts) canWrite() bool {
	fence, lease := p.agent.Fence(), p.node.plan.lease
	return fence > 0 && fence.Sub(clock{}.Now()) > lease.Fence()-2*lease.Renew
}

// watchStatus publishes the node's current session in the metadata of its NATS service. It also
// logs what the node waits for.
func (p *parts) watchStatus(ctx context.Context) {
	n := p.node
	var announced policy.Session
	var waiting []string
	for {
		changed := p.agent.Changed()
		st := p.agent.Status()
		if st.Session != announced {
			announced = st.Session
			if err := p.service.SetSession(announced); err != nil {
				n.log.Debug("announce session", "err", err)
			}
		}
		if !slices.Equal(waiting, st.Waiting) {
			if waiting = st.Waiting; len(waiting) > 0 {
				n.log.Info("waits for " + strings.Join(waiting, ", "))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
