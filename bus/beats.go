package bus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Limits of the queue of received heartbeats. A hundred nodes send 400 heartbeats a second, so the
// queue holds about ten seconds. Older heartbeats are useless.
const (
	beatsMax     = 4096     // messages
	beatsSizeMax = 16 << 20 // bytes
)

// Bus sends and receives the heartbeats and pings of one node.
type Bus struct {
	conn    *Conn
	cluster Cluster
	self    node.Name
	agent   policy.Nonce
	log     *limitedLog

	counts   counts
	badCerts atomic.Uint64
}

// New returns the Bus of node self. agent identifies this run of the node's agent.
func New(conn *Conn, cluster Cluster, self node.Name, agent policy.Nonce) *Bus {
	return &Bus{conn: conn, cluster: cluster, self: self, agent: agent, log: newLimitedLog(conn.log.Logger)}
}

// PublishBeat sends a heartbeat to all nodes. It doesn't wait for the network. An error means that
// the heartbeat was not sent: there is no connection, or it can't be encoded.
func (b *Bus) PublishBeat(beat machine.Heartbeat) error {
	data, err := encodeBeat(beat)
	if err != nil {
		return fmt.Errorf("publish heartbeat: %w", err)
	}
	if err := b.conn.NATS().Publish(b.cluster.Beat(beat.Node), data); err != nil {
		return fmt.Errorf("publish heartbeat: %w", err)
	}
	return nil
}

// SubscribeBeats calls heard for every heartbeat of the cluster, one after the other. It leaves out
// the heartbeats of this agent. Heartbeats of another agent with this node's name are included:
// they show that two nodes use the same name. stop returns after the last call of heard, so heard
// must not call stop.
func (b *Bus) SubscribeBeats(heard func(machine.Heartbeat)) (stop func(), err error) {
	return b.subscribe(b.cluster.Beats(), func(msg *nats.Msg) {
		beat, err := b.readBeat(msg)
		switch {
		case err != nil:
			b.dropped(msg, err)
		case beat.Agent == b.agent:
			b.counts.own.Add(1)
		default:
			b.counts.heard.Add(1)
			heard(beat)
		}
	})
}

func (b *Bus) readBeat(msg *nats.Msg) (machine.Heartbeat, error) {
	s, err := b.cluster.Parse(msg.Subject)
	switch {
	case err != nil:
		return machine.Heartbeat{}, fmt.Errorf("%w: %w", errForeign, err)
	case ofStream(msg):
		return machine.Heartbeat{}, errStream
	}
	return decodeBeat(s.Node, msg.Data)
}

// dropped counts and logs a heartbeat that was refused.
func (b *Bus) dropped(msg *nats.Msg, err error) {
	kind, count := "malformed", &b.counts.malformed
	switch {
	case errors.Is(err, errForeign), errors.Is(err, errStream):
		kind, count = "foreign", &b.counts.foreign
	case errors.Is(err, errTooLarge):
		kind, count = "too large", &b.counts.tooLarge
	}
	count.Add(1)
	b.log.warn(kind, "heartbeat dropped", "subject", msg.Subject, "cause", err)
}

// subscribe calls handle on its own goroutine. The queue is limited: the client library drops and
// counts messages that don't fit.
func (b *Bus) subscribe(subject string, handle nats.MsgHandler) (stop func(), err error) {
	sub, err := b.conn.NATS().Subscribe(subject, handle)
	if err != nil {
		return nil, fmt.Errorf("subscribe to %q: %w", subject, err)
	}
	done := make(chan struct{})
	sub.SetClosedHandler(func(string) { close(done) })
	if err := sub.SetPendingLimits(beatsMax, beatsSizeMax); err != nil {
		return nil, fmt.Errorf("subscribe to %q: %w", subject, err)
	}
	b.counts.watch(sub)
	return func() {
		// An error means that the connection was closed before. Then the subscription has ended
		// too.
		_ = sub.Unsubscribe()
		<-done
	}, nil
}

// pong is the answer to a ping. If two answers name different agents, the node was restarted
// between them.
type pong struct {
	V     int    `json:"v"`
	Node  string `json:"node"`
	Agent string `json:"agent"`
}

// AnswerPings answers the pings of other nodes until stop is called.
func (b *Bus) AnswerPings() (stop func(), err error) {
	answer, err := json.Marshal(pong{V: wireVersion, Node: string(b.self), Agent: string(b.agent)})
	if err != nil {
		return nil, fmt.Errorf("answer pings: %w", err)
	}
	return b.subscribe(b.cluster.Ping(b.self), func(msg *nats.Msg) {
		if err := msg.Respond(answer); err != nil && msg.Reply != "" {
			b.log.Debug("ping not answered", "cause", err)
		}
	})
}

const probeMax = time.Second

// Probe asks whether node n is connected. It waits until ctx is done, at most one second.
// noResponders means that the NATS servers know no subscriber for n: its connection has ended, so
// the caller should suspect n at once. If both results are false, nothing is known: a ping can get
// lost while a connection breaks, so ask again. No result proves that n is dead.
func (b *Bus) Probe(ctx context.Context, n node.Name) (alive, noResponders bool) {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	_, err := b.conn.NATS().RequestWithContext(ctx, b.cluster.Ping(n), nil)
	return err == nil, errors.Is(err, nats.ErrNoResponders)
}

// Stats count received heartbeats since New.
type Stats struct {
	Heard     uint64 // passed to the callback
	Own       uint64 // sent by this agent
	Malformed uint64
	Foreign   uint64 // sent under the name of another node
	TooLarge  uint64
	Overflow  uint64 // dropped because the receiver was too slow; includes pings
}

type counts struct {
	heard, own, malformed, foreign, tooLarge atomic.Uint64

	mu   sync.Mutex
	subs []*nats.Subscription // kept for their counts of dropped messages
}

func (c *counts) watch(sub *nats.Subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subs = append(c.subs, sub)
}

// overflow counts only subscriptions that are still open.
func (c *counts) overflow() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	var sum uint64
	for _, sub := range c.subs {
		if n, err := sub.Dropped(); err == nil {
			sum += uint64(n)
		}
	}
	return sum
}

// Stats returns the counts so far.
func (b *Bus) Stats() Stats {
	c := &b.counts
	return Stats{
		Heard: c.heard.Load(), Own: c.own.Load(), Malformed: c.malformed.Load(),
		Foreign: c.foreign.Load(), TooLarge: c.tooLarge.Load(), Overflow: c.overflow(),
	}
}
