// Package wardenconn is a warden's connection to the store, for a node and for "regent run". The connection is made
// in the background, so that it is ready when the warden has a proof of death to write.
package wardenconn

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// retryPause is the pause between attempts to write the proof. It is short, because a failover is waiting.
const retryPause = 10 * time.Millisecond

// Options describe a connection.
type Options struct {
	Access cred.Access
	Bus    bus.Options
	Store  kv.Options
	Log    *slog.Logger
	Pause  time.Duration // between attempts to connect, or to write to the history

	// These limit the attempts to write the proof. Each attempt may take twice as long as the one before.
	First, Longest time.Duration
}

// Conn is the connection. Use its other fields only after Connected is closed.
type Conn struct {
	*bus.Conn
	Store     *kv.Store
	Connected chan struct{}

	opts     Options
	patience time.Duration // the timeout of the last attempt
}

// Dial connects in the background. It tries until ctx ends, and then closes the connection.
func Dial(ctx context.Context, o Options) *Conn {
	c := &Conn{opts: o, Connected: make(chan struct{})}
	go func() {
		for c.connect(ctx) != nil { // in a new cluster the store does not exist yet
			if !bus.Sleep(ctx, o.Pause) {
				return
			}
		}
		context.AfterFunc(ctx, c.Close)
		close(c.Connected)
	}()
	return c
}

func (c *Conn) connect(ctx context.Context) (err error) {
	if c.Conn, err = bus.Dial(ctx, c.opts.Access, c.opts.Bus); err != nil {
		return err
	}
	if c.Store, err = kv.Bind(ctx, c.NATS(), c.opts.Store); err != nil {
		c.Close()
	}
	return err
}

// Attempt calls write() once, with the next timeout.
func (c *Conn) Attempt(ctx context.Context, write func(context.Context) error) error {
	c.patience = min(max(2*c.patience, c.opts.First), c.opts.Longest)
	ctx, cancel := context.WithTimeout(ctx, c.patience)
	defer cancel()
	return write(ctx)
}

// Prove attempts to write the proof until that succeeds or ctx ends. It returns the last error.
func (c *Conn) Prove(ctx context.Context, write func(context.Context) error) error {
	return c.retry(ctx, retryPause, "the proof of death is not in the store yet", func() error { return c.Attempt(ctx, write) })
}

// Report appends a death to the history. It gives up when ctx ends: the others report the death too.
func (c *Conn) Report(ctx context.Context, n node.Name, d policy.Death) {
	for _, event := range audit.ReportDeath(n, d) {
		_ = c.retry(ctx, c.opts.Pause, "the proof of death is not in the history yet", func() error {
			_, err := kv.BindHistory(c.Store).Append(ctx, event)
			return err
		})
	}
}

// retry calls attempt() until it succeeds or ctx ends. It does not log the same error twice in a row.
func (c *Conn) retry(ctx context.Context, pause time.Duration, warning string, attempt func() error) error {
	var err error
	for logged := ""; ctx.Err() == nil; bus.Sleep(ctx, pause) {
		if err = attempt(); err == nil {
			return nil
		}
		if err.Error() != logged {
			logged = err.Error()
			c.opts.Log.Warn(warning, "err", err)
		}
	}
	return cmp.Or(err, context.Cause(ctx))
}
