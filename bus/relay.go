package bus

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
)

const (
	digestBytesMax = 512 << 10 // of the texts in one message. JSON adds a third
	slotBytesMax   = 2 << 10   // a longer text is not kept
	digestGap      = 2 * time.Millisecond
)

// relay makes the digests of one voter.
type relay struct {
	*Bus
	slotOf map[string]int
	slots  []item // the latest text of each node's heartbeats and of its session record; slot 1 comes first
	bytes  int    // of all slots

	next      digest
	nextBytes int
	urgent    bool
}

// Relay sends digests to the clients of this node's server, at least every period, until stop() is called. It does
// nothing before the first client asks.
func (b *Bus) Relay(period time.Duration) (stop func(), err error) {
	hellos := make(chan *nats.Msg, queueMax)
	sub, err := b.conn.NATS().ChanSubscribe(b.cluster.hello(b.self), hellos)
	if err != nil {
		return nil, err
	}
	r := &relay{Bus: b, slotOf: map[string]int{}, next: digest{V: wireVersion, N: 1}}
	return async.Start(context.Background(), func(ctx context.Context) {
		r.run(ctx, hellos, period)
		_ = sub.Unsubscribe() // fails only if the connection is closed
		r.next.N++            // the gap tells the clients to ask again
		r.send()
	}), nil
}

func (r *relay) run(ctx context.Context, hellos <-chan *nats.Msg, period time.Duration) {
	var hello *nats.Msg
	select {
	case <-ctx.Done():
		return
	case hello = <-hellos:
	}
	heartbeats, changes := make(chan *nats.Msg, queueMax), make(chan *nats.Msg, changesMax)
	heard, noHeartbeats := r.conn.NATS().ChanSubscribe(r.cluster.subject("hb", "*"), heartbeats)
	changed, noChanges := r.conn.NATS().ChanSubscribe(r.cluster.subject("kv", ">"), changes)
	defer func() { _, _ = heard.Unsubscribe(), changed.Unsubscribe() }()
	if cmp.Or(noHeartbeats, noChanges) != nil { // the connection is closed
		return
	}
	r.welcome(hello)
	var gap <-chan time.Time // not nil: a digest has just gone out
	for tick := time.Tick(period); ; {
		select {
		case <-ctx.Done():
			return
		case hello := <-hellos:
			r.welcome(hello)
		case msg := <-heartbeats:
			if !sentByStream(msg) {
				r.add(msg, true)
			}
		case msg := <-changes:
			r.add(msg, strings.HasPrefix(msg.Subject, r.cluster.subject("kv", "node", "")))
		case <-tick:
			r.send()
		case <-gap:
			gap = nil
		}
		if r.urgent && gap == nil && len(changes) == 0 {
			r.send()
			gap = time.After(digestGap)
		}
	}
}

// welcome gives a client all slots, under the number of the last digest that they include.
func (r *relay) welcome(hello *nats.Msg) {
	if !Awaited(hello.Reply) {
		return
	}
	if len(r.next.Items) > 0 {
		r.send()
	}
	body, _ := json.Marshal(digest{wireVersion, r.next.N - 1, r.slots}) // always encodes
	_ = hello.Respond(body)                                             // the client asks again
}

// add puts a message into the next digest. repeats says that similar messages will follow on its subject.
func (r *relay) add(msg *nats.Msg, repeats bool) {
	it := item{Slot: r.slotOf[msg.Subject], Subject: msg.Subject, Text: flatten(msg)}
	size := len(it.Subject) + len(it.Text)
	if size > digestBytesMax { // the clients notice the gap, and fetch what they lack
		return
	}
	if r.nextBytes+size > digestBytesMax {
		r.send()
	}
	if it.Slot == 0 && repeats && size <= slotBytesMax && r.bytes < digestBytesMax {
		r.slots = append(r.slots, item{})
		it.Slot, r.slotOf[msg.Subject] = len(r.slots), len(r.slots)
	}
	if it.Slot != 0 {
		old := &r.slots[it.Slot-1]
		grown := r.bytes + size - len(old.Subject) - len(old.Text)
		if size > slotBytesMax || grown > digestBytesMax+slotBytesMax {
			it.Slot = 0
		} else if numbers := changedNumbers(old.Text, it.Text); numbers != nil {
			*old, r.bytes, it, size = it, grown, item{Slot: it.Slot, Numbers: numbers}, 32
		} else {
			*old, r.bytes = it, grown
		}
	}
	r.next.Items, r.nextBytes, r.urgent = append(r.next.Items, it), r.nextBytes+size, r.urgent || it.Numbers == nil
}

func (r *relay) send() {
	body, _ := json.Marshal(r.next)                            // always encodes
	_ = r.conn.NATS().Publish(r.cluster.digests(r.self), body) // the clients notice a gap
	r.next.N, r.next.Items, r.nextBytes, r.urgent = r.next.N+1, r.next.Items[:0], 0, false
}
