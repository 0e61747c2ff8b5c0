package regent

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager/singleton/replica"
)

// How does a Cluster run on the connection of its program?

func (c *Cluster) asReplica(r *running) (run func(context.Context) error, err error) {
	if err := c.checkConn(); err != nil {
		return nil, err
	}
	o := replica.Options{Conn: c.Conn, Self: c.Self, Lease: c.Lease, Grace: c.Grace, OnLate: c.OnLate, Log: c.log()}
	for _, fn := range c.functions {
		o.Functions = append(o.Functions, replica.Function{Function: fn, Code: c.code[fn.Name]})
	}
	if r.replica, err = replica.New(o); err != nil {
		return nil, fmt.Errorf("regent: %w", err)
	}
	return r.replica.Run, nil
}

func (c *Cluster) checkConn() error {
	if len(c.Peers) > 0 || c.Cookie != "" || c.Dir != "" {
		return errors.New("regent: Conn is set together with Peers, Cookie or Dir. To run on your own NATS, remove those three. To form a cluster of peers, remove Conn")
	}
	return nil
}

// connectLikeConn connects with the servers and the login of Conn. The handlers of Conn would take the events of this connection for its own.
func (c *Cluster) connectLikeConn() (*nats.Conn, error) {
	if err := c.checkConn(); err != nil {
		return nil, err
	}
	o := c.Conn.Opts
	o.ConnectedCB = nil
	o.ReconnectedCB = nil
	o.ClosedCB = nil
	o.DisconnectedErrCB = nil
	o.ReconnectErrCB = nil
	o.AsyncErrorCB = nil
	o.DiscoveredServersCB = nil
	o.LameDuckModeHandler = nil
	o.DisconnectedCB = nil
	o.AllowReconnect = true
	o.RetryOnFailedConnect = true
	o.IgnoreAuthErrorAbort = true
	o.MaxReconnect = -1
	nc, err := o.Connect()
	if err != nil {
		return nil, fmt.Errorf("regent: connect to NATS: %w", err)
	}
	return nc, nil
}
