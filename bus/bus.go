// Package bus (not for users) connects to NATS, names the subjects, and carries heartbeats and pings.
//
// Core NATS may lose any message. So a heartbeat, a missing heartbeat and an answer to a ping are only
// hints. They never decide who owns an app: only the records in the store decide that (package kv). A
// node drops and counts the messages that it can't read.
package bus

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Limits of the queue of a subscription; further messages are dropped and counted. A hundred nodes
// send 400 heartbeats a second, so the queue holds about ten seconds. Older heartbeats are useless.
const (
	queueMax      = 4096
	queueBytesMax = 16 << 20
)

// Bus sends and receives the heartbeats, pings and proofs of death of one node.
type Bus struct {
	conn    *Conn
	cluster Cluster
	self    node.Name
	process policy.Nonce
	log     *limitedLog
	changes chan *nats.Msg

	onPulse nats.MsgHandler           // set by SubscribePulses
	spare   atomic.Pointer[nats.Conn] // see KeepSpare; nil: there is none

	mu    sync.Mutex
	stats Stats
	subs  []*nats.Subscription
}

// Stats counts the received messages that were dropped.
type Stats struct {
	Malformed uint64
	Foreign   uint64 // sent by a stream, or under the name of another node
	TooLarge  uint64
	Overflow  uint64 // dropped because the receiver was too slow
	BadProofs uint64 // unreadable proofs of death
}

// New returns the Bus of one node. The last parameter is the random ID of this run of the node.
func New(conn *Conn, cluster Cluster, self node.Name, process policy.Nonce) *Bus {
	return &Bus{conn: conn, cluster: cluster, self: self, process: process, log: newLimitedLog(conn.log.Logger), changes: make(chan *nats.Msg, changesMax)}
}

// Stats returns the counts since New.
func (b *Bus) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.stats
	for _, sub := range b.subs {
		if n, err := sub.Dropped(); err == nil {
			s.Overflow += uint64(n)
		}
	}
	return s
}

// drop counts and logs a received message that this node can't use.
func (b *Bus) drop(counter *uint64, topic, text string, msg *nats.Msg, cause error) {
	b.mu.Lock()
	*counter++
	b.mu.Unlock()
	b.log.warn(topic, text, "subject", msg.Subject, "cause", cause)
}

// PublishHeartbeat sends a heartbeat to the given nodes, or else to all. It doesn't wait for the network.
func (b *Bus) PublishHeartbeat(h machine.Heartbeat, to ...node.Name) error {
	data, err := encodeHeartbeat(h)
	if err == nil && len(to) == 0 {
		return b.publish(b.cluster.Heartbeat(h.Node), data)
	}
	for _, n := range to {
		if err == nil {
			err = b.publish(b.cluster.directHeartbeat(n, token(h.Node)), data)
		}
	}
	return err
}

// SubscribeHeartbeats calls heard() for each heartbeat of another node process, even if that process uses this
// node's name. The calls come one after the other.
func (b *Bus) SubscribeHeartbeats(heard func(machine.Heartbeat)) (stop func(), err error) {
	var inTurn sync.Mutex
	receive := b.heartbeatHandler(func(h machine.Heartbeat) {
		inTurn.Lock()
		defer inTurn.Unlock()
		heard(h)
	})
	stopDirect, err := b.subscribe(b.cluster.directHeartbeat(b.self, "*"), receive)
	if err != nil {
		return nil, err
	}
	stopAll, err := b.startFeed(receive)
	if err != nil {
		stopDirect()
		return nil, err
	}
	return func() { stopAll(); stopDirect() }, nil
}

func (b *Bus) heartbeatHandler(heard func(machine.Heartbeat)) nats.MsgHandler {
	return func(msg *nats.Msg) {
		const text = "heartbeat dropped"
		switch h, err := read(msg, decodeHeartbeat); {
		case errors.Is(err, errForeign), errors.Is(err, errStream):
			b.drop(&b.stats.Foreign, "foreign", text, msg, err)
		case errors.Is(err, errTooLarge):
			b.drop(&b.stats.TooLarge, "too large", text, msg, err)
		case err != nil:
			b.drop(&b.stats.Malformed, "malformed", text, msg, err)
		case h.Process != b.process:
			heard(h)
		}
	}
}

// read decodes a message. It passes the node name from the subject to decode().
func read[T any](msg *nats.Msg, decode func(node.Name, []byte) (T, error)) (none T, _ error) {
	n, err := lastNode(msg.Subject)
	switch {
	case err != nil:
		return none, fmt.Errorf("%w: %w", errForeign, err)
	case sentByStream(msg):
		return none, errStream
	}
	return decode(n, msg.Data)
}

func (b *Bus) subscribe(subject string, handle nats.MsgHandler) (stop func(), err error) {
	sub, stop, err := subscribe(b.conn.NATS(), subject, queueMax, queueBytesMax, handle)
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.subs = append(slices.DeleteFunc(b.subs, func(s *nats.Subscription) bool { return !s.IsValid() }), sub)
	}
	return stop, err
}

// subscribe calls handle() for one message after the other. stop() waits for the last call, so
// handle() must not call stop().
func subscribe(nc *nats.Conn, subject string, messagesMax, bytesMax int, handle nats.MsgHandler) (_ *nats.Subscription, stop func(), _ error) {
	done := make(chan struct{})
	sub, err := nc.Subscribe(subject, handle)
	if err == nil {
		sub.SetClosedHandler(func(string) { close(done) })
		err = sub.SetPendingLimits(messagesMax, bytesMax)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("subscribe to %q: %w", subject, err)
	}
	return sub, func() {
		_ = sub.Unsubscribe() // fails only if the subscription has ended already
		<-done
	}, nil
}

// pong is the answer to a ping. If two answers differ in Process, the node was restarted between them.
type pong struct {
	V       int          `json:"v"`
	Node    node.Name    `json:"node"`
	Process policy.Nonce `json:"agent"`
}

// AnswerPings answers the pings of other nodes until stop() is called.
func (b *Bus) AnswerPings() (stop func(), err error) {
	answer, _ := json.Marshal(pong{V: wireVersion, Node: b.self, Process: b.process}) // always encodes
	return b.subscribe(b.cluster.Ping(b.self), func(msg *nats.Msg) { _ = msg.Respond(answer) })
}
