package sim

import (
	"time"

	"github.com/regent/regent/tests/sim/checkers"
)

// Time is real time since the simulation began. Nodes never see it.
type Time = time.Duration

// event is a scheduled step of the simulation. The type of event.what depends on event.kind.
type event struct {
	at   Time
	seq  uint64 // events at the same time happen in the order in which they were scheduled
	kind kind
	node int          // the affected node, or the constant nobody
	pid  checkers.PID // the event is dropped if this node process is gone
	a, b uint64
	what any
}

const nobody = -1

type kind uint8

// Kinds of events.
const (
	kindCall      kind = iota // event.what is a func()
	kindEvent                 // event.what is a machine.Input
	kindTick                  // event.a is the generation of the timer
	kindTurn                  // the next iteration of the node's loop
	kindWrite                 // a write (*request) reaches the store
	kindSynced                // a slow disk has synced a *request
	kindRead                  // a read (*request) reaches the store
	kindAnswer                // the answer to a *request arrives
	kindGiveUp                // a *request times out
	kindView                  // a change arrives; event.a is its revision and era, event.b is view.gen
	kindSnap                  // a snapshot arrives; event.b is view.gen
	kindAudit                 // the view is compared with the store
	kindRun                   // an instance changes its state; event.a is run.id, event.b is run.gen
	kindDisk                  // event.what is a *diskWrite
	kindHeartbeat             // event.what is a machine.Heard, event.a is the sender
)

// queue is a heap of events by time. Each item has four children, because that is faster than a binary
// heap.
type queue struct{ items []event }

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

func (q *queue) push(e event) {
	q.items = append(q.items, e)
	i := len(q.items) - 1
	for i > 0 {
		p := (i - 1) / 4
		if !e.before(&q.items[p]) {
			break
		}
		q.items[i] = q.items[p]
		i = p
	}
	q.items[i] = e
}

func (q *queue) pop() event {
	top, n := q.items[0], len(q.items)-1
	last := q.items[n]
	q.items[n] = event{}
	q.items = q.items[:n]
	if n > 0 {
		q.sink(last)
	}
	return top
}

// sink puts e at the root and moves it down to its place.
func (q *queue) sink(e event) {
	n, i := len(q.items), 0
	for {
		first := 4*i + 1
		if first >= n {
			break
		}
		least := first
		for c := first + 1; c < min(first+4, n); c++ {
			if q.items[c].before(&q.items[least]) {
				least = c
			}
		}
		if !q.items[least].before(&e) {
			break
		}
		q.items[i] = q.items[least]
		i = least
	}
	q.items[i] = e
}
