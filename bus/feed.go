package bus

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/node"
)

const (
	changesMax    = 8192 // changes of records that wait for their reader
	helloMax      = 500 * time.Millisecond
	digestSilence = time.Second     // a client asks its voter again after so long without a digest
	askAgain      = 2 * time.Second // while the voter sends no digests: it may be booting, or older
)

// feed brings a node the heartbeats of all nodes and the changes of the records. It uses the digests of the voter
// that the node is connected to. Without them, it subscribes to the messages themselves.
type feed struct {
	*Bus
	heard       nats.MsgHandler
	changes     chan *nats.Msg
	reconnected chan nats.Status
	stopDirect  func() // nil: the feed has no subscriptions of its own
	slots       map[int]item
	unanswered  int // hellos in a row. If somebody subscribes to all subjects, a missing relay causes only timeouts
}

// Changes has the messages that the bucket republishes, once SubscribeHeartbeats was called. If the channel is full, messages
// are lost.
func (b *Bus) Changes() <-chan *nats.Msg { return b.changes }

func (b *Bus) startFeed(heard nats.MsgHandler) (stop func(), _ error) {
	nc := b.conn.NATS()
	f := &feed{Bus: b, heard: heard, changes: b.changes}
	if !b.conn.access.Embedded || f.voter() == "" {
		if err := f.subscribeDirectly(); err != nil || !b.conn.access.Embedded {
			return f.stopDirect, err
		}
	}
	f.reconnected = nc.StatusChanged(nats.CONNECTED)
	return inBackground(func(ctx context.Context) {
		defer nc.RemoveStatusListener(f.reconnected)
		for ctx.Err() == nil {
			if err := f.follow(ctx); errors.Is(err, nats.ErrNoResponders) || f.unanswered >= 3 {
				_ = f.subscribeDirectly() // fails only if the connection is closed
				f.pause(ctx, askAgain)
			} else {
				f.pause(ctx, reconnectDelay()/10)
			}
		}
		f.unsubscribe()
	}), nil
}

// voter returns the node whose server this node uses, or "" if that is this node.
func (f *feed) voter() node.Name {
	if n := node.Name(f.conn.NATS().ConnectedServerName()); n != f.self {
		return n
	}
	return ""
}

func (f *feed) pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-f.reconnected:
	case <-time.After(d):
	}
}

func (f *feed) subscribeDirectly() error {
	if f.stopDirect != nil {
		return nil
	}
	stop, noHeartbeats := f.subscribe(f.cluster.subject("hb", "*"), f.heard)
	sub, noChanges := f.conn.NATS().ChanSubscribe(f.cluster.subject("kv", ">"), f.changes)
	if err := cmp.Or(noHeartbeats, noChanges); err != nil {
		return err
	}
	f.stopDirect = func() { _ = sub.Unsubscribe(); stop() }
	return nil
}

func (f *feed) unsubscribe() {
	if f.stopDirect != nil {
		f.stopDirect()
		f.stopDirect = nil
	}
}

// follow unpacks the digests of one voter, until one is missing. It returns nats.ErrNoResponders if there are none to get.
func (f *feed) follow(ctx context.Context) error {
	nc, voter, digests := f.conn.NATS(), f.voter(), make(chan *nats.Msg, queueMax)
	if !nc.IsConnected() {
		f.pause(ctx, askAgain)
		return nats.ErrDisconnected
	} else if voter == "" {
		return nats.ErrNoResponders
	}
	sub, err := nc.ChanSubscribe(f.cluster.digests(voter), digests)
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }()
	last, err := f.hello(ctx, voter)
	if f.unanswered++; err != nil {
		return err
	}
	f.unanswered = 0
	f.unsubscribe() // the digests continue where these subscriptions are, or earlier
	for silence := time.NewTimer(digestSilence); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-f.reconnected:
			return nil
		case <-silence.C:
			return nats.ErrTimeout
		case msg := <-digests:
			var d digest
			if sentByStream(msg) || json.Unmarshal(msg.Data, &d) != nil || d.N <= last {
				continue
			}
			if last++; d.N != last || !f.unpack(d.Items) {
				return errDigest
			}
			silence.Reset(digestSilence)
		}
	}
}

// hello fetches the slots of a voter. It returns the number of the last digest that they include.
func (f *feed) hello(ctx context.Context, voter node.Name) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, helloMax)
	defer cancel()
	msg, err := f.conn.NATS().RequestWithContext(ctx, f.cluster.hello(voter), nil)
	var d digest
	if err != nil {
		return 0, err
	} else if json.Unmarshal(msg.Data, &d) != nil || d.V != wireVersion {
		return 0, nats.ErrNoResponders
	}
	f.slots = map[int]item{}
	for _, it := range d.Items {
		f.slots[it.Slot] = it
	}
	return d.N, nil
}

func (f *feed) unpack(items []item) (ok bool) {
	heartbeats := f.cluster.subject("hb", "")
	for _, it := range items {
		if old := f.slots[it.Slot]; it.Numbers != nil {
			it.Subject, it.Text = old.Subject, withNumbers(old.Text, it.Numbers)
		}
		msg, err := unflatten(it.Subject, it.Text)
		if err != nil || it.Slot > len(f.slots)+1 {
			return false
		}
		if it.Slot > 0 {
			f.slots[it.Slot] = it
		}
		if strings.HasPrefix(it.Subject, heartbeats) {
			f.heard(msg)
			continue
		}
		select {
		case f.changes <- msg:
		default: // the reader notices the gap
		}
	}
	return true
}
