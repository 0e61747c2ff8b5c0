package manager

import (
	"context"
	"sync"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy/audit"
)

// readOwnHistory reads events from this node's own files. It needs no quorum.
func (n *Node) readOwnHistory(q audit.PageQuery) (audit.Page, error) {
	if q.Source == audit.FromJournal {
		lines, err := agent.ReadJournal(n.dir.path)
		return audit.ReadPage(q, 1, uint64(len(lines)), func(i uint64) []byte { return lines[i-1] }), err
	}
	first, last, load := n.seat.server.Load().Messages(kv.HistoryStream(n.opts.Cluster))
	return audit.ReadPage(q, first, last, load), nil
}

// turns lets expensive reads run one after the other, and for at most half of the time. Otherwise a viewer
// could keep the node from renewing its lease. Each login has at most one read in the common queue.
type turns struct {
	common  chan struct{}
	byLogin sync.Map // the name of a login → chan struct{}
}

func newTurns() *turns { return &turns{common: make(chan struct{}, 1)} }

// take waits for a turn. Call done() after the read.
func (t *turns) take(ctx context.Context, login string) (done func(), _ error) {
	entry, _ := t.byLogin.LoadOrStore(login, make(chan struct{}, 1))
	own := entry.(chan struct{})
	select {
	case own <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-own }()
	select {
	case t.common <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	begun := time.Now()
	return func() { time.AfterFunc(time.Since(begun), func() { <-t.common }) }, nil
}
