package bus

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
)

const (
	changesMax    = 8192                    // changes of records that wait for their reader
	helloSlow     = 1500 * time.Millisecond // after so long without an answer, the client also subscribes by itself
	helloMax      = 15 * time.Second        // the answer has 1 KB for each node. A client that asked again sooner could fill a narrow link
	digestSilence = time.Second             // a client asks its voter again after so long without a digest
	askAgain      = 2 * time.Second         // while the voter sends no digests: it may be booting
)

// feed brings a node the heartbeats of all nodes and the changes of the records. It uses the digests of the voter
// that the node is connected to. Without them, it subscribes to the messages themselves.
type feed struct {
	*Bus
	heard       nats.MsgHandler
	reconnected chan nats.Status
	stopDirect  func() // nil: the feed has no subscriptions of its own
	slots       map[int]item
}

// Changes has the messages that the bucket republishes, once SubscribeHeartbeats was called. If the channel is full, messages
// are lost.
func (b *Bus) Changes() <-chan *nats.Msg { return b.changes }

func (b *Bus) startFeed(heard nats.MsgHandler) (stop func(), _ error) {
	nc := b.conn.NATS()
	f := &feed{Bus: b, heard: heard}
	if !b.conn.access.Embedded || f.voter() == "" {
		if err := f.subscribeDirectly(); err != nil || !b.conn.access.Embedded {
			return f.stopDirect, err
		}
	}
	f.reconnected = nc.StatusChanged(nats.CONNECTED)
	return async.Start(context.Background(), func(ctx context.Context) {
		defer nc.RemoveStatusListener(f.reconnected)
		for ctx.Err() == nil {
			if err := f.follow(ctx); errors.Is(err, nats.ErrNoResponders) {
				_ = f.subscribeDirectly() // fails only if the connection is closed
				async.ReceiveWithin(ctx, f.reconnected, askAgain)
			} else {
				async.ReceiveWithin(ctx, f.reconnected, reconnectDelay()/10)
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
		async.ReceiveWithin(ctx, f.reconnected, askAgain)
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
	if err != nil {
		return err
	}
	// The digests continue where these subscriptions are, or earlier. Only a change that the server has held
	// since before the hello is lost, and the reader notices that gap.
	f.unsubscribe()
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
	msg, err := f.askVoter(ctx, voter)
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

// askVoter sends one hello. A late answer has two possible causes: the link is slow, or the voter has no relay. NATS
// reports a missing relay at once, unless somebody subscribes to all subjects.
func (f *feed) askVoter(ctx context.Context, voter node.Name) (*nats.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, helloMax)
	defer cancel()
	var answer *nats.Msg
	var err error
	done := async.Go(func() { answer, err = f.conn.NATS().RequestWithContext(ctx, f.cluster.hello(voter), nil) })
	for slow := time.After(helloSlow); ; {
		select {
		case <-done:
			return answer, err
		case <-f.reconnected:
			return nil, nats.ErrDisconnected
		case <-slow:
			_ = f.subscribeDirectly() // fails only if the connection is closed
		}
	}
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
		async.Offer(f.changes, msg) // the reader notices a gap
	}
	return true
}
