package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy/machine"
)

// httpView is what a node shows over HTTP. A nil httpView shows nothing.
type httpView struct {
	node    *Node
	metrics *web.Metrics
	server  *web.Server

	asked   sync.Mutex // one question to the store at a time; guards the fields below
	at      time.Time
	servers int
	quorum  bool
}

const (
	quorumFor = time.Second     // how long an answer of the store is used again
	healthMax = 5 * time.Second // a node that does nothing for longer is unhealthy
)

// errHTTP is wrapped if the node can't listen on its HTTP address. The node does not start then.
var errHTTP = errors.New("http")

// openHTTP listens on the HTTP address. It runs early, so that the operator learns at once if the
// address is in use.
func (p *parts) openHTTP() error {
	n := p.node
	if n.opts.HTTP == "" {
		return nil
	}
	v := &httpView{node: n}
	v.metrics = web.NewMetrics(web.Build{Version: n.opts.Version, Cluster: n.opts.Cluster, Node: n.plan.self}, web.Source{
		Status: v.status, Now: clock{}.Now, Quorum: v.askQuorum, Dropped: v.dropped,
	})
	for i := range n.opts.Config.Apps {
		v.metrics.Know(n.opts.Config.Apps[i].Name)
	}
	for _, r := range append(slices.Clone(embedded.Refusals), refusedCommand) {
		v.metrics.KnowRefusal(string(r))
	}
	var err error
	if v.server, err = web.Listen(n.opts.HTTP, v.metrics, web.Health{Unhealthy: v.unhealthy, Unready: v.unready}, n.log); err != nil {
		return fmt.Errorf("%w: %w", errHTTP, err)
	}
	n.log.Info("http", "address", v.server.Addr())
	p.view = v
	p.stops = append(p.stops, v.server.Close)
	return nil
}

func (v *httpView) observe() agent.Observer {
	if v == nil {
		return agent.Observer{}
	}
	return agent.Observer{Event: v.metrics.Noted, Wrote: v.metrics.Wrote}
}

func (v *httpView) heard(c machine.Certified) {
	if v != nil {
		v.metrics.Heard(c)
	}
}

// refusedCommand counts commands with an invalid login. The node refuses them itself; its NATS
// server counts the other refusals.
const refusedCommand embedded.Refusal = "command"

func (v *httpView) refused(r embedded.Refusal) {
	if v != nil {
		v.metrics.Refused(string(r))
	}
}

func (v *httpView) status() *machine.Status {
	if p := v.node.running(); p != nil {
		return p.agent.Status()
	}
	return nil
}

// askQuorum asks the store whether it has a quorum. It uses the last answer again for quorumFor.
func (v *httpView) askQuorum() (servers int, ok bool) {
	v.asked.Lock()
	defer v.asked.Unlock()
	if now := time.Now(); now.Sub(v.at) > quorumFor {
		v.at, v.servers, v.quorum = now, len(v.node.plan.voters), false
		if p := v.node.running(); p != nil {
			ctx, cancel := context.WithTimeout(context.Background(), quorumMax)
			defer cancel()
			q, err := p.store.quorum(ctx)
			said := v.node.quorum(q, err)
			v.servers, v.quorum = said.Servers, said.OK
		}
	}
	return v.servers, v.quorum
}

func (v *httpView) dropped() web.Dropped {
	p := v.node.running()
	if p == nil {
		return web.Dropped{}
	}
	b, a := p.bus.Stats(), p.agent.Stats()
	return web.Dropped{
		Malformed: b.Malformed, Foreign: b.Foreign, TooLarge: b.TooLarge, Overflow: b.Overflow,
		Unheard: a.BeatsUnheard, Unsent: a.BeatsUnsent, BadCertificates: p.bus.BadCertificates(),
		EventsLost: a.LinesLost, EventsWaiting: a.LinesWaiting,
	}
}

// unhealthy says why this process should be restarted: its loop hangs. A node that waits for
// others, or has no quorum, is healthy.
func (v *httpView) unhealthy() []string {
	p := v.node.running()
	if p == nil {
		return nil
	}
	if idle := (clock{}).Now().Sub(p.agent.Turned()); idle > healthMax {
		return []string{fmt.Sprintf("the node has done nothing for %v", idle.Round(time.Millisecond))}
	}
	return nil
}

func (v *httpView) unready() (why []string) {
	st := v.status()
	if st == nil {
		return []string{"not connected yet"}
	}
	if st.Phase != machine.PhaseUp {
		why = append(why, string(st.Phase))
	}
	if p := v.node.running(); !v.node.opts.Hidden && (p == nil || (clock{}).Now() >= p.agent.Fence()) {
		why = append(why, "this node has no lease")
	}
	if _, ok := v.askQuorum(); !ok {
		why = append(why, "no quorum")
	}
	if behind := v.node.copy.behind(clock{}.Now()); behind != "" {
		why = append(why, "its copy of the records is incomplete: "+behind)
	}
	return append(why, st.Waiting...)
}
