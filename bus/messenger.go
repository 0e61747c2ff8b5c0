package bus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Limits of the queue of received frames. Honest senders never reach them. Frames that don't fit are
// dropped, and the receiver notices the gap.
const (
	framesMax     = 1 << 20   // messages
	framesSizeMax = 256 << 20 // bytes
)

// Messenger carries messages ("frames") between processes on different nodes, for package bus/proc.
// Give it its own connection: the NATS server closes a connection that reads too slowly, and the
// lease and the heartbeats must not be lost with it.
type Messenger struct {
	nc      *nats.Conn
	cluster Cluster
	self    node.Name

	mu       sync.RWMutex
	subjects map[node.Name]string // caches the method subject
}

// NewMessenger returns the Messenger of node self.
func NewMessenger(nc *nats.Conn, cluster Cluster, self node.Name) *Messenger {
	return &Messenger{nc: nc, cluster: cluster, self: self, subjects: map[node.Name]string{}}
}

// Send sends a frame to n. It doesn't wait for the network and doesn't keep frame. An error means
// that the frame was not sent.
func (m *Messenger) Send(n node.Name, frame []byte) error {
	if err := m.nc.Publish(m.subject(n), frame); err != nil {
		return fmt.Errorf("send to %s: %w", n, err)
	}
	return nil
}

// subjectsMax limits the cache, because other machines choose the names.
const subjectsMax = 4096

func (m *Messenger) subject(n node.Name) string {
	m.mu.RLock()
	s, ok := m.subjects[n]
	m.mu.RUnlock()
	if ok {
		return s
	}
	s = m.cluster.Messages(n)
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.subjects) >= subjectsMax {
		clear(m.subjects)
	}
	m.subjects[n] = s
	return s
}

// Absent reports whether the NATS servers know no subscriber with the name n. It waits until ctx is
// done, at most one second.
func (m *Messenger) Absent(ctx context.Context, n node.Name) bool {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	_, err := m.nc.RequestWithContext(ctx, m.cluster.Ping(n), nil)
	return errors.Is(err, nats.ErrNoResponders)
}

// Agent returns the ID of the process that runs node n, or "" if nobody answers.
func (m *Messenger) Agent(ctx context.Context, n node.Name) policy.Nonce {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	msg, err := m.nc.RequestWithContext(ctx, m.cluster.Ping(n), nil)
	if err != nil {
		return ""
	}
	var p pong
	if json.Unmarshal(msg.Data, &p) != nil {
		return ""
	}
	return policy.Nonce(p.Agent)
}

// MaxFrame is the size in bytes of the largest frame that the server accepts.
func (m *Messenger) MaxFrame() int { return int(m.nc.MaxPayload()) }

// Listen calls receive for every frame to this node, one after the other. It returns when the
// server knows the subscription. stop returns after the last call of receive.
func (m *Messenger) Listen(receive func(frame []byte)) (stop func(), err error) {
	subject := m.cluster.Messages(m.self)
	sub, err := m.nc.Subscribe(subject, func(msg *nats.Msg) {
		if !ofStream(msg) {
			receive(msg.Data)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("subscribe to %q: %w", subject, err)
	}
	done := make(chan struct{})
	sub.SetClosedHandler(func(string) { close(done) })
	// Neither error matters. SetPendingLimits accepts all limits except 0. If the server doesn't
	// answer the flush now, it still sees the subscription before any frame that is sent later.
	_, _ = sub.SetPendingLimits(framesMax, framesSizeMax), m.nc.FlushTimeout(probeMax)
	return func() {
		_ = sub.Unsubscribe() // an error: the connection was closed before
		<-done
	}, nil
}
