// Package handover carries the state of an app in Go from one owner to the next.
//
// The old owner writes the state just before it releases the app or closes its session. So the next owner has seen
// the state when it sees that the app is free. A store that fails or hangs costs the state, but never a stop or a start.
package handover

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
)

// Store keeps the handovers. Package kv explains the methods.
type Store interface {
	WatchedHandover(app policy.App) (_ policy.Handover, _ policy.Revision, unread bool)
	ReadHandover(ctx context.Context, app policy.App) (policy.Handover, policy.Revision, error)
	WriteHandover(ctx context.Context, h policy.Handover) error
	ClearHandover(ctx context.Context, h policy.Handover, expect policy.Revision) error
}

// Carrier has the states of one node's apps. Its methods may be called from any goroutine, but for one app
// only one instance may call them at a time.
type Carrier struct {
	open func() (Store, error)
	wait time.Duration
	log  *slog.Logger

	slots chan struct{} // has one value for each read or write that is under way

	mu        sync.Mutex
	inherited map[policy.App]inheritance
	left      map[policy.App]policy.Handover // by instances that have ended; not published yet
	session   policy.Session                 // this node's latest session
}

// inheritance is the state for the latest epoch in which this node has started an app.
type inheritance struct {
	epoch policy.Epoch
	state []byte // kept for another attempt; nil once an instance has started and ended
}

// New returns a Carrier. No call waits for the store longer than wait.
func New(open func() (Store, error), wait time.Duration, log *slog.Logger) *Carrier {
	return &Carrier{open: open, wait: wait, log: log, slots: make(chan struct{}, parallelMax), inherited: map[policy.App]inheritance{}, left: map[policy.App]policy.Handover{}}
}

// Inherit returns the state for an instance that is about to start, or nil. If expected is true, it asks the
// store before it returns nil: this node may have claimed the app before it has seen all changes.
func (c *Carrier) Inherit(ctx context.Context, app policy.App, epoch policy.Epoch, expected bool) []byte {
	c.mu.Lock()
	in := c.inherited[app]
	delete(c.left, app) // the new instance outdates it
	c.mu.Unlock()
	if in.epoch != epoch {
		in = inheritance{epoch, c.fetch(ctx, app, epoch, expected)}
		c.mu.Lock()
		c.inherited[app] = in
		c.mu.Unlock()
	}
	return bytes.Clone(in.state) // a start that fails may have changed its copy
}

func (c *Carrier) fetch(ctx context.Context, app policy.App, epoch policy.Epoch, expected bool) []byte {
	store, err := c.open()
	if err != nil {
		return nil
	}
	h, rev, unread := store.WatchedHandover(app)
	if unread || expected && h.For(app, epoch) == nil {
		if h, rev, err = c.read(ctx, store, app); err != nil {
			c.log.Warn("could not read the state that was handed over: the app starts without it", "app", string(app), "err", err)
		}
	}
	if len(h.State) > 0 && h.App == app && h.Epoch < epoch {
		// This frees the room in the bucket, and in the memory of every node. If this fails, the next owner repeats it.
		go func() { _ = store.ClearHandover(context.WithoutCancel(ctx), h, rev) }()
	}
	return h.For(app, epoch)
}

func (c *Carrier) read(ctx context.Context, store Store, app policy.App) (policy.Handover, policy.Revision, error) {
	ctx, cancel := context.WithTimeout(ctx, c.wait)
	defer cancel()
	if !async.Send(ctx, c.slots, struct{}{}) {
		return policy.Handover{}, 0, ctx.Err()
	}
	defer func() { <-c.slots }()
	return store.ReadHandover(ctx, app)
}

// Leave takes the state of an instance that had started and has now ended. The state may be nil.
func (c *Carrier) Leave(app policy.App, epoch policy.Epoch, state []byte) {
	if len(state) > policy.HandoverMax {
		c.log.Warn("the state that the app hands over is too large: its successor starts without it", "app", string(app), "bytes", len(state), "max", policy.HandoverMax)
		state = nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inherited[app] = inheritance{epoch: epoch}
	if len(state) > 0 {
		c.left[app] = policy.Handover{App: app, Epoch: epoch, State: bytes.Clone(state)}
	}
}

// parallelMax limits the states that are written or read at once. Records and renewals wait behind them on the same connection.
const parallelMax = 4

// BeforeWrite must be called before each write of a record. It publishes the states that are due. It tries
// only once, so that a repeated write does not wait again.
func (c *Carrier) BeforeWrite(ctx context.Context, rec policy.Record) {
	due := c.takeDue(rec)
	if len(due) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.wait)
	defer cancel()
	async.Each(due, func(_ int, h policy.Handover) {
		if err := c.publish(ctx, h); err != nil {
			c.log.Warn("the store has not confirmed the state that the app hands over: its successor may start without it", "app", string(h.App), "err", err)
		}
	})
}

func (c *Carrier) takeDue(rec policy.Record) (due []policy.Handover) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if own := rec.Node; own != nil && own.State == policy.SessionLive && own.Session != c.session {
		c.session = own.Session
		clear(c.left) // the last session was lost, so other nodes may have left newer states
	}
	for app, h := range c.left {
		if h.DueWith(rec) {
			due = append(due, h)
			delete(c.left, app)
		}
	}
	return due
}

func (c *Carrier) publish(ctx context.Context, h policy.Handover) error {
	store, err := c.open()
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	if !async.Send(ctx, c.slots, struct{}{}) {
		return ctx.Err()
	}
	defer func() { <-c.slots }()
	return store.WriteHandover(ctx, h)
}
