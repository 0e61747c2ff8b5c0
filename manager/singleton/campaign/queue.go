package campaign

import (
	"context"
	"time"

	"github.com/regent/regent/internal/async"
)

const (
	queueMax = 256
	flushMax = time.Second // how long a candidate that ends waits for its last messages
	// The last event says how the command has ended, and alerts depend on it. So it may wait for an election.
	lastEventsMax = 3 * time.Second
)

// queue runs functions in order, outside the loop. The loop renews the lease, so it must not wait for the
// network or for a log.
type queue struct {
	waiting chan func()
	done    <-chan struct{}
}

func newQueue() *queue {
	q := &queue{waiting: make(chan func(), queueMax)}
	q.done = async.Go(func() {
		for f := range q.waiting {
			f()
		}
	})
	return q
}

// add drops the function if the queue is full.
func (q *queue) add(f func()) { async.Offer(q.waiting, f) }

// close waits until the queue is empty, or until ctx ends.
func (q *queue) close(ctx context.Context) {
	close(q.waiting)
	async.Receive(ctx, q.done)
}
