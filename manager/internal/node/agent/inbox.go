package agent

import (
	"sync"
	"sync/atomic"

	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// heartbeatsMax limits how many heartbeats wait. Further ones are dropped: the node then asks for what it has
// missed. Other inputs, except pulses, are never dropped. A heartbeat counts once more for each appsPerHeartbeat of its apps.
const heartbeatsMax, appsPerHeartbeat = 4096, 16

// inbox holds inputs until the loop takes them.
type inbox struct {
	wake    chan struct{} // has a value while inputs wait
	dropped atomic.Uint64

	mu         sync.Mutex
	inputs     []machine.Input
	heartbeats int
	closed     bool
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

func (b *inbox) post(in machine.Input) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return
	}
	if heard, ok := in.(machine.Heard); ok {
		if b.heartbeats += 1 + len(heard.Heartbeat.Apps)/appsPerHeartbeat; b.heartbeats > heartbeatsMax {
			b.dropped.Add(1)
			return
		}
	}
	if _, ok := in.(machine.Pulsed); ok && len(b.inputs) > 2*heartbeatsMax { // the next pulse follows soon
		return
	}
	b.inputs = append(b.inputs, in)
	trySend(b.wake, struct{}{})
}

func (b *inbox) take() []machine.Input {
	b.mu.Lock()
	defer b.mu.Unlock()
	inputs := b.inputs
	b.inputs, b.heartbeats = nil, 0
	return inputs
}

func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed, b.inputs = true, nil
}

// strangersMax limits how many nodes that are not in the configuration (hidden nodes, for example) this
// node accepts heartbeats from. It bounds memory: the state machine remembers every sender, and a sender
// can invent any number of names.
const strangersMax = 512

// Listener returns the function that receives heartbeats. Call that function from one goroutine. It
// passes the heartbeat to the protocol and to forward().
func (a *Agent) Listener(forward func(machine.Heartbeat)) func(machine.Heartbeat) {
	admitted := map[node.Name]bool{}
	for _, n := range a.opts.Config.Nodes() {
		admitted[n] = true
	}
	limit := len(admitted) + strangersMax
	var warn sync.Once
	return func(b machine.Heartbeat) {
		if !admitted[b.Node] && len(admitted) >= limit {
			warn.Do(func() {
				a.opts.Logger.Warn("too many nodes that are not in the configuration send heartbeats: this node ignores the new ones", "node", b.Node)
			})
			return
		}
		admitted[b.Node] = true
		a.Post(machine.Heard{Heartbeat: b})
		forward(b)
	}
}
