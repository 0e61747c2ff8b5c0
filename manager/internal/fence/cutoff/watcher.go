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
	"github.com/regent/regent/policy/fence/harm"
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
	servers     Servers
	askMachines func(ctx context.Context, apps []*frozenApp, insist bool) harm.Answer

	mu   sync.Mutex
	apps map[*frozenApp]bool
	stop func() // ends the questions
}

// New returns a Watcher that does nothing until Watch is called.
func New(s Servers) *Watcher {
	return &Watcher{servers: s, askMachines: askMachines, apps: map[*frozenApp]bool{}}
}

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

// keepAsking asks the machines at a steady pace, and the servers at the same time.
func (w *Watcher) keepAsking(ctx context.Context) {
	began := time.Now()
	var suspicion harm.Suspicion
	question := serverQuestion{servers: w.servers}
	defer question.end()
	for ctx.Err() == nil {
		again := time.After(harm.MachinesMax)
		asked := time.Since(began)
		suspicion.NoteMachines(w.machinesAnswer(ctx, suspicion.Insists()), asked)
		if at, ok := question.takeAnswer(); ok {
			suspicion.Restart(at.Sub(began))
		}
		now := time.Since(began)
		if suspicion.IsCutOff(now) {
			w.reportCut()
			suspicion.Restart(now)
		}
		if suspicion.AsksServers(now) {
			question.keepOpen(ctx)
		} else {
			question.end()
		}
		async.Receive(ctx, again)
	}
}

func (w *Watcher) machinesAnswer(ctx context.Context, insist bool) harm.Answer {
	// No network can pause inside one machine, and a successor there needs the same ports.
	if w.servers.AllOnThisMachine() {
		return harm.Replied
	}
	return w.askMachines(ctx, w.frozen(), insist)
}

func (w *Watcher) reportCut() {
	for _, app := range w.frozen() {
		async.Offer(app.cutOff, struct{}{})
	}
}

// serverQuestion runs one call of EnoughAnswer at a time, in the background.
type serverQuestion struct {
	servers  Servers
	stop     func()         // nil unless a question is open
	answered chan time.Time // gets the time of the open question's answer
}

func (q *serverQuestion) keepOpen(ctx context.Context) {
	if q.stop != nil {
		return
	}
	answered := make(chan time.Time, 1)
	q.answered = answered
	q.stop = async.Start(ctx, func(ctx context.Context) {
		if q.servers.EnoughAnswer(ctx) {
			answered <- time.Now()
		}
	})
}

// takeAnswer does not wait. An answer ends the question.
func (q *serverQuestion) takeAnswer() (at time.Time, ok bool) {
	select {
	case at = <-q.answered:
		q.end()
		return at, true
	default:
		return at, false
	}
}

func (q *serverQuestion) end() {
	if q.stop != nil {
		q.stop()
	}
	q.stop = nil
	q.answered = nil
}
