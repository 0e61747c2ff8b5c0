package bus

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Limits of the queues of a Messenger. Senders slow down long before a queue is full. A frame that
// doesn't fit is dropped, and the receiver notices the gap.
const (
	receivedMax      = 1 << 20
	receivedBytesMax = 256 << 20
	unsentMax        = 1 << 17
	unsentBytesMax   = 64 << 20
)

var errStalled = errors.New("the connection to NATS is stalled")

// Messenger carries messages ("frames") between processes on different nodes, for package bus/proc.
// A Messenger needs its own connection: the NATS server closes a connection that reads too slowly,
// and that must not cost the node its lease.
//
// While a socket is stalled, every method of its nats.Conn blocks. So Send and MaxFrame never use
// the connection. A goroutine publishes the frames instead.
type Messenger struct {
	nc       *nats.Conn
	cluster  Cluster
	self     node.Name
	wake     chan struct{} // signals that frames may be queued
	maxFrame atomic.Int64
	online   atomic.Bool

	mu     sync.Mutex
	unsent frameQueue
}

// frameQueue stores all its frames in one buffer, so that a frame needs no allocation.
type frameQueue struct {
	frames []queuedFrame
	data   bytes.Buffer
}

type queuedFrame struct {
	to   node.Name
	size int
}

// reset empties the queue. It keeps the memory, unless a burst has made the buffer large.
func (q *frameQueue) reset() {
	q.frames = q.frames[:0]
	q.data.Reset()
	if q.data.Cap() > 2<<20 {
		*q = frameQueue{}
	}
}

// NewMessenger returns the Messenger of the node with the given name. Call Listen before Send.
func NewMessenger(nc *nats.Conn, cluster Cluster, self node.Name) *Messenger {
	return &Messenger{nc: nc, cluster: cluster, self: self, wake: make(chan struct{}, 1)}
}

// Listen starts sending and receiving. It calls receive() for one frame after the other. Listen
// returns when the server knows the subscription. stop() publishes the frames that still wait, and
// returns after the last call of receive().
func (m *Messenger) Listen(receive func(frame []byte)) (stop func(), err error) {
	m.readStatus()
	_, unsubscribe, err := subscribe(m.nc, m.cluster.Messages(m.self), receivedMax, receivedBytesMax, func(msg *nats.Msg) {
		if !sentByStream(msg) {
			receive(msg.Data)
		}
	})
	if err != nil {
		return nil, err
	}
	stopPublishing := async.Start(context.Background(), m.publish)
	_ = m.nc.FlushTimeout(answerMax) // even a slow server sees the subscription before any later frame
	return func() {
		unsubscribe()
		stopPublishing()
	}, nil
}

// Send queues a copy of the frame for node n. After an error, the frame is not sent.
func (m *Messenger) Send(n node.Name, frame []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case !m.online.Load():
		return nats.ErrDisconnected
	case len(frame) > m.MaxFrame():
		return nats.ErrMaxPayload
	case len(m.unsent.frames) >= unsentMax || m.unsent.data.Len() >= unsentBytesMax:
		return errStalled
	}
	m.unsent.frames = append(m.unsent.frames, queuedFrame{n, len(frame)})
	m.unsent.data.Write(frame)
	async.Offer(m.wake, struct{}{})
	return nil
}

// MaxFrame returns the size in bytes of the largest frame that the server accepts.
func (m *Messenger) MaxFrame() int { return int(m.maxFrame.Load()) }

func (m *Messenger) readStatus() {
	m.maxFrame.Store(m.nc.MaxPayload())
	m.online.Store(m.nc.IsConnected())
}

// publish passes the queued frames to NATS until ctx ends.
func (m *Messenger) publish(ctx context.Context) {
	statusChanged := m.nc.StatusChanged()
	defer m.nc.RemoveStatusListener(statusChanged)
	m.readStatus()
	var taken frameQueue
	var to node.Name
	var subject string
	for stopped := false; !stopped; {
		select {
		case <-m.wake:
		case <-statusChanged:
			m.readStatus()
		case <-ctx.Done():
			stopped = true
		}
		m.mu.Lock()
		taken, m.unsent = m.unsent, taken
		m.mu.Unlock()
		for _, f := range taken.frames {
			if f.to != to { // building a subject costs more than publishing a small frame
				to, subject = f.to, m.cluster.Messages(f.to)
			}
			if m.nc.Publish(subject, taken.data.Next(f.size)) != nil {
				break // the connection is broken; package proc notices the lost frames
			}
		}
		taken.reset()
	}
}

const answerMax = time.Second

// Ping returns the ID of the process that runs node n. It waits for at most one second.
func (m *Messenger) Ping(ctx context.Context, n node.Name) (policy.Nonce, error) {
	ctx, cancel := context.WithTimeout(ctx, answerMax)
	defer cancel()
	msg, err := m.nc.RequestWithContext(ctx, m.cluster.Ping(n), nil)
	if err != nil {
		return "", err
	}
	var p pong
	err = json.Unmarshal(msg.Data, &p)
	return p.Process, err
}

// Absent reports whether the NATS servers say that node n is not connected.
func (m *Messenger) Absent(ctx context.Context, n node.Name) bool {
	_, err := m.Ping(ctx, n)
	return errors.Is(err, nats.ErrNoResponders)
}
