package agent

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// heartbeatsMax limits how many heartbeats wait. Further ones are dropped, because the next
// heartbeat says the same. Other inputs are never dropped.
const heartbeatsMax = 4096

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
	if _, ok := in.(machine.Heard); ok {
		if b.heartbeats++; b.heartbeats > heartbeatsMax {
			b.dropped.Add(1)
			return
		}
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
const strangersMax = 256

// Listener returns the function that receives heartbeats. Call that function from one goroutine. It
// removes unknown apps, and passes the heartbeat to the protocol and to forward().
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
		all := b.Apps
		b.Apps = nil // build a new slice, so that the unfiltered one can be garbage collected
		for _, app := range all {
			if a.knows(app.App) {
				b.Apps = append(b.Apps, app)
			}
		}
		a.Post(machine.Heard{Heartbeat: b})
		forward(b)
	}
}

// knows reports whether the app is in the configuration or was loaded at run time.
func (a *Agent) knows(app policy.App) bool {
	if _, ok := a.Config().App(app); ok {
		return true
	}
	_, ok := slices.BinarySearchFunc(a.Status().Apps, app, func(s status.App, name policy.App) int { return cmp.Compare(s.Name, name) })
	return ok
}
