package async

import (
	"context"
	"sync"
	"time"
)

// This file lets expensive reads run one after the other, and for at most half of the time. Otherwise a viewer
// could use up the memory, or keep the node from renewing its lease.

// Turns is the queue. Each login has at most one read in the common queue.
type Turns struct {
	common  chan struct{}
	byLogin sync.Map // the name of a login → chan struct{}
}

// NewTurns returns an empty queue.
func NewTurns() *Turns { return &Turns{common: make(chan struct{}, 1)} }

// Enter waits until nobody else is inside under this name.
func (t *Turns) Enter(ctx context.Context, name string) (leave func(), _ error) {
	entry, _ := t.byLogin.LoadOrStore(name, make(chan struct{}, 1))
	own := entry.(chan struct{})
	if !Send(ctx, own, struct{}{}) {
		return nil, context.Cause(ctx)
	}
	return func() { <-own }, nil
}

// Take waits for a turn. Call done() after the read.
func (t *Turns) Take(ctx context.Context, login string) (done func(), _ error) {
	leave, err := t.Enter(ctx, login)
	if err != nil {
		return nil, err
	}
	defer leave()
	if !Send(ctx, t.common, struct{}{}) {
		return nil, context.Cause(ctx)
	}
	begun := time.Now()
	return func() { time.AfterFunc(time.Since(begun), func() { <-t.common }) }, nil
}

// InTurn calls read() in a turn. read() should not wait for other nodes, because all others wait for it.
func InTurn[T any](ctx context.Context, t *Turns, login string, read func() (T, error)) (none T, _ error) {
	done, err := t.Take(ctx, login)
	if err != nil {
		return none, err
	}
	defer done()
	return read()
}
