package agent

import (
	"sync"

	"github.com/regent/regent/policy/machine"
)

// beatsMax limits how many heartbeats wait. Further ones are dropped and counted, because the next
// heartbeat says the same. Other events are never dropped.
const beatsMax = 4096

// inbox holds events until the loop takes them.
type inbox struct {
	mu      sync.Mutex
	events  []machine.Input
	beats   int
	dropped uint64
	closed  bool

	wake chan struct{} // has a value while events wait
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

func (b *inbox) post(ev machine.Input) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return
	}
	if _, beat := ev.(machine.Heard); beat {
		if b.beats >= beatsMax {
			b.dropped++
			return
		}
		b.beats++
	}
	b.events = append(b.events, ev)
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// take removes and returns all waiting events.
func (b *inbox) take() []machine.Input {
	b.mu.Lock()
	defer b.mu.Unlock()
	evs := b.events
	b.events, b.beats = nil, 0
	return evs
}

// lost returns how many heartbeats were dropped.
func (b *inbox) lost() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.dropped
}

func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed, b.events = true, nil
}
