package agent

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
)

const (
	historyMax   = 4096                   // events that wait for the ledger: hours of an outage, a few hundred kilobytes
	logMax       = 1024                   // events that wait for the log
	historyTry   = time.Second            // for one attempt
	historyAgain = 200 * time.Millisecond // between two attempts
)

// history brings events to the log and to the ledger. The loop waits for neither, and they don't
// wait for each other: the store may be down for hours, and the log may be a pipe that nobody
// reads.
//
// Events wait here in order until the store takes them. If the queue is full, new events are
// dropped. The next event that fits says how many.
type history struct {
	own audit.Event // fields that all events of this agent share

	mu     sync.Mutex // guards the following
	closed bool
	n      uint64
	queue  []audit.Event // at most historyMax
	missed uint64        // events dropped since the last one that fitted

	more     chan struct{} // has a value if the queue or closed may have changed
	toLog    chan audit.Event
	toDisk   chan onDisk
	written  chan struct{} // closed when no event waits for the ledger any more
	lost     atomic.Uint64 // events missing in the ledger
	unlogged atomic.Uint64 // events missing in the log
}

func newHistory(own audit.Event) history {
	return history{
		own:     own,
		more:    make(chan struct{}, 1),
		toLog:   make(chan audit.Event, logMax),
		toDisk:  make(chan onDisk, historyMax),
		written: make(chan struct{}),
	}
}

func (h *history) add(e audit.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return
	}
	h.n++
	e.By, e.Life, e.Clock, e.N = h.own.By, h.own.Life, h.own.Clock, h.n
	if len(h.queue) < historyMax {
		e.Lost, h.missed = h.missed, 0
		h.queue = append(h.queue, e)
		h.journal(onDisk{event: &e})
		h.hint()
	} else {
		h.missed++
		h.lost.Add(1)
	}
	select {
	case h.toLog <- e:
	default:
		h.unlogged.Add(1)
	}
}

// onDisk is either an event for the journal, or the news that the ledger has all events up to
// number taken.
type onDisk struct {
	event *audit.Event
	taken uint64
}

// journal gives d to keepJournal. If the disk hangs, d is dropped: the ledger's queue still has the
// event.
func (h *history) journal(d onDisk) {
	select {
	case h.toDisk <- d:
	default:
	}
}

func (h *history) hint() {
	select {
	case h.more <- struct{}{}:
	default:
	}
}

// close accepts no new events. Those that wait are still written.
func (h *history) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	close(h.toLog)
	h.hint()
}

// first returns the next event for the ledger. over: there will be no more.
func (h *history) first() (e audit.Event, some, over bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.queue) == 0 {
		return audit.Event{}, false, h.closed
	}
	return h.queue[0], true, false
}

// wrote removes the event that first returned.
func (h *history) wrote() {
	h.mu.Lock()
	defer h.mu.Unlock()
	taken := h.queue[0].N
	h.queue = h.queue[1:]
	if len(h.queue) == 0 {
		h.queue = nil // frees its memory
		h.journal(onDisk{taken: taken})
	}
}

func (h *history) waiting() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.queue)
}

// Note writes an event to the log, and to the ledger as soon as the store accepts it. It never
// blocks: the agent drops and counts events that it has no room for.
func (n *Agent) Note(e audit.Event) {
	e.Detail, e.App = limited(e.Detail), policy.App(limited(string(e.App)))
	if e.Who != nil { // a client chooses most of this text
		e.Who = &access.Caller{Name: limited(e.Who.Name), Role: e.Who.Role, From: limited(e.Who.From)}
	}
	if e.Mono == 0 {
		e.Mono = time.Duration(n.opts.Clock.Now())
	}
	e.Time = time.UnixMilli(n.opts.Clock.Wall()).UTC()
	n.history.add(e)
	if n.opts.Observer.Event != nil {
		n.opts.Observer.Event(e)
	}
}

// keepJournal keeps events on disk until the ledger has all of them.
func (n *Agent) keepJournal() {
	h, broken := &n.history, false
	var last uint64
	for {
		var d onDisk
		select {
		case d = <-h.toDisk:
		case <-h.written:
			select {
			case d = <-h.toDisk: // was sent before written was closed
			default:
				return
			}
		}
		var err error
		switch {
		case n.opts.Journal == nil:
		case d.event != nil:
			last = d.event.N
			err = n.opts.Journal.Add(*d.event)
		case d.taken == last:
			err = n.opts.Journal.Clear()
		}
		if err != nil && !broken {
			n.log.Warn("history on disk", "err", err)
		}
		broken = err != nil
	}
}

func (n *Agent) keepLog() {
	for r := range n.history.toLog {
		level := slog.LevelInfo
		if r.Warning {
			level = slog.LevelWarn
		}
		if r.Type == audit.DoubleOwner { // this must never happen
			level = slog.LevelError
		}
		n.log.Log(context.Background(), level, string(r.Type), "app", string(r.App), "node", string(r.Node), "from", string(r.From), "epoch", uint64(r.Epoch), "detail", r.Text())
	}
}

// keepLedger adds the events to the ledger in order, and retries each one until ctx ends.
func (n *Agent) keepLedger(ctx context.Context) {
	h := &n.history
	defer close(h.written)
	for ctx.Err() == nil {
		l, some, over := h.first()
		switch {
		case over:
			return
		case !some:
			select {
			case <-h.more:
			case <-ctx.Done():
			}
		case n.tryAppend(ctx, l) == nil:
			h.wrote()
		default:
			pause(ctx, historyAgain)
		}
	}
	if left := h.waiting(); left > 0 {
		h.lost.Add(uint64(left))
		n.log.Warn("the end of the history is not in the ledger yet", "lines", left)
	}
}

func (n *Agent) tryAppend(ctx context.Context, e audit.Event) error {
	ctx, cancel := context.WithTimeout(ctx, historyTry)
	defer cancel()
	return n.opts.Ledger.Append(ctx, e)
}
