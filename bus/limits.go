package bus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
)

// What a node needs of an external NATS.
const (
	NodeConnections   = 3  // the lease, messages and requests, and the warden
	NodeSubscriptions = 30 // on one connection
)

const payloadMin = 4000 // bytes of a small status

// ErrLimit means that the NATS server allows too few connections or subscriptions, or too small messages.
var ErrLimit = errors.New("a limit of the NATS account or server is too low")

func tooManyConnections(err error) bool {
	// During a login, nats.go reports the server's text instead of ErrMaxConnectionsExceeded.
	return errors.Is(err, nats.ErrMaxAccountConnectionsExceeded) || errors.Is(err, errMaxConnections)
}

var (
	errMaxConnections = errors.New("nats: " + nats.MAX_CONNECTIONS_ERR)
	errConnections    = fmt.Errorf("%w: max_connections must allow %d for each node, 2 for each regent run, and 1 for each command", ErrLimit, NodeConnections)
)

// CheckSubscriptions returns ErrLimit unless nc may have n subscriptions. After one failure it always fails for that
// connection, because nats.go keeps its last error.
func CheckSubscriptions(nc *nats.Conn, n int) error {
	for range n - nc.NumSubscriptions() {
		if sub, err := nc.SubscribeSync(nc.NewInbox()); err == nil {
			defer func() { _ = sub.Unsubscribe() }()
		}
	}
	_ = nc.FlushTimeout(connectMax) // a refusal arrives before the answer
	if errors.Is(nc.LastError(), nats.ErrMaxSubscriptionsExceeded) {
		return fmt.Errorf("%w: max_subscriptions must be at least %d", ErrLimit, n)
	}
	return nil
}

// AwaitLimits repeats CheckLimits for Options.RefusedFor, because other nodes may check at the same time.
func (c *Conn) AwaitLimits(ctx context.Context) error {
	for began := time.Now(); ; {
		if err := c.CheckLimits(); err == nil || time.Since(began) >= c.opts.RefusedFor || !Sleep(ctx, reconnectDelay()) {
			return err
		}
	}
}

// CheckLimits returns ErrLimit unless the server allows the other connections of a node, and its subscriptions.
func (c *Conn) CheckLimits() error {
	if most := c.NATS().MaxPayload(); most > 0 && most < payloadMin {
		return fmt.Errorf("%w: max_payload must be at least %d, and is %d", ErrLimit, payloadMin, most)
	}
	for range NodeConnections - 1 {
		nc, err := c.connectTo(cmp.Or(c.current.Load().url, c.Servers()[0]), func(o *nats.Options) { o.AllowReconnect = false })
		if err == nil {
			defer nc.Close()
		} else if errors.Is(err, ErrLimit) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) { // a full server hangs up before the login
			return errConnections
		}
	}
	return CheckSubscriptions(c.NATS(), NodeSubscriptions)
}
