package sim

import (
	"time"

	"github.com/regent/regent/tests/sim/checkers"
)

// Time is real time since the simulation began. Nodes never see it.
type Time = time.Duration

// event is one thing that will happen. The type of event.what depends on event.kind.
type event struct {
	at   Time
	seq  uint64 // events at the same time happen in the order in which they were scheduled
	kind kind
	node int          // the affected node, or the constant nobody
	pid  checkers.PID // the event is void if this node process is gone
	a, b uint64
	what any
}

const nobody = -1

type kind uint8

// Kinds of events.
const (
	kindCall      kind = iota // what: a func()
	kindEvent                 // what: a machine.Input
	kindTick                  // a: generation
	kindTurn                  // the next turn of the node's loop
	kindWrite                 // what: a *request that reaches the store
	kindSynced                // what: a *request that a slow disk has synced
	kindRead                  // what: a *request that reaches the store
	kindAnswer                // what: a *request whose answer arrives
	kindGiveUp                // what: a *request that was not answered in time
	kindView                  // a: revision and era, b: generation of the watch
	kindSnap                  // b: generation of the watch
	kindAudit                 // the view is compared with the store
	kindRun                   // a: run, b: generation of its plan
	kindDisk                  // what: a *diskWrite
	kindHeartbeat             // what: a machine.Heard; a: the sender
)

// queue is a heap of events by time. Each item has four children: this is faster than a binary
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
