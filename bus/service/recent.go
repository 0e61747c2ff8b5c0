package service

// A command with many steps would ask for the whole status in each of them. So its steps share the answers.

import (
	"context"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const (
	cheapMax     = 20 * time.Millisecond  // a status of a small cluster takes less, so its commands never wait
	gatherFactor = 4                      // the node then spends at most a quarter of its time on statuses
	gatherMax    = 200 * time.Millisecond // a person hardly notices this delay
)

// Recent has the latest status that a Client has read for RecentStatus.
type Recent struct {
	turns *async.Turns
	read  sync.Map // node.Name → askedStatus
}

type askedStatus struct {
	doc   *status.Document
	asked time.Time
	took  time.Duration
}

// NewRecent returns a value for Client.Recent.
func NewRecent() *Recent { return &Recent{turns: async.NewTurns()} }

// RecentStatus is like Status, but any status will do that was asked for after this time. Don't change the result.
func (c Client) RecentStatus(ctx context.Context, n node.Name, after time.Time) (*status.Document, error) {
	if c.Recent == nil {
		return c.Status(ctx, n)
	}
	leave, err := c.Recent.turns.Enter(ctx, string(n))
	if err != nil {
		return nil, err
	}
	defer leave()
	found, _ := c.Recent.read.Load(n)
	last, _ := found.(askedStatus)
	if last.asked.After(after) {
		return last.doc, nil
	}
	if last.took > cheapMax { // a costly status waits for more steps that it can serve
		async.Sleep(ctx, time.Until(last.asked.Add(min(gatherFactor*last.took, gatherMax))))
	}
	asked := time.Now()
	doc, err := c.Status(ctx, n)
	if err == nil {
		c.Recent.read.Store(n, askedStatus{doc, asked, time.Since(asked)})
	}
	return doc, err
}
