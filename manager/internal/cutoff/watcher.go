// Package cutoff finds out whether frozen apps could harm their successors. Package harm has the rules.
// It sends nothing unless a frozen app has a socket or a file lock.
package cutoff

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/harm"
)

// Servers are the NATS servers of the node.
type Servers interface {
	// EnoughAnswer keeps trying until ctx ends.
	EnoughAnswer(ctx context.Context) bool
	// AllOnThisMachine reports whether the node needs no network to reach them.
	AllOnThisMachine() bool
}

// holdings are what the kernel keeps for the processes of a frozen app.
type holdings struct {
	matter     bool            // a successor could miss something
	sockets    map[uint64]bool // by inode
	containers []int           // a process of each that has its own network
}

// frozenApp is one call of Watch.
type frozenApp struct {
	holdings
	cutOff chan struct{}
	since  time.Time
}

// Watcher asks its questions once for all frozen apps of a node.
type Watcher struct {
	servers Servers

	mu   sync.Mutex
	apps map[*frozenApp]bool
	stop func() // ends the questions
}

// New returns a Watcher that does nothing until Watch is called.
func New(s Servers) *Watcher { return &Watcher{servers: s, apps: map[*frozenApp]bool{}} }

// HasOwnAddress reports whether a process is in a container that is attached to the LAN, as with macvlan.
func (*Watcher) HasOwnAddress(pids []int) bool { return hasOwnAddress(pids) }

// Watch calls report() again and again while these frozen processes could harm a successor, until ctx ends.
func (w *Watcher) Watch(ctx context.Context, pids []int, report func()) {
	if hasOwnAddress(pids) { // it has got the address after its start, or it would not be frozen
		report()
		for async.Sleep(ctx, harm.MachinesMax) {
			report()
		}
		return
	}
	app := &frozenApp{holdingsOf(pids), make(chan struct{}, 1), time.Now()}
	if !app.matter {
		return
	}
	w.add(app)
	defer w.remove(app)
	for async.Receive(ctx, app.cutOff) {
		report()
	}
}

func (w *Watcher) add(app *frozenApp) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.apps[app] = true
	if len(w.apps) == 1 {
		w.stop = async.Start(context.Background(), w.keepAsking)
	}
}

func (w *Watcher) remove(app *frozenApp) {
	w.mu.Lock()
	delete(w.apps, app)
	last, stop := len(w.apps) == 0, w.stop
	w.mu.Unlock()
	if last {
		stop()
	}
}

func (w *Watcher) frozen() []*frozenApp {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.apps))
}

func (w *Watcher) keepAsking(ctx context.Context) {
	for step := harm.AskMachines; ctx.Err() == nil; {
		again := time.After(harm.MachinesMax)
		next := step.Next(w.take(ctx, step))
		if next == step {
			async.Receive(ctx, again)
		}
		step = next
	}
}

func (w *Watcher) take(ctx context.Context, step harm.Step) (answered bool) {
	switch step {
	case harm.AskServers:
		ctx, cancel := context.WithTimeout(ctx, harm.ServersMax)
		defer cancel()
		return w.servers.EnoughAnswer(ctx)
	case harm.Report:
		for _, app := range w.frozen() {
			async.Offer(app.cutOff, struct{}{})
		}
		return false
	default: // no network can pause inside one machine, and a successor there needs the same ports
		return w.servers.AllOnThisMachine() || anyMachineAnswers(ctx, w.frozen())
	}
}
