package kvtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/regent/regent/policy"
)

// Fault says what goes wrong with one write.
type Fault int

// The faults of a write. With each of them except FaultNone, the outcome is OutcomeUnknown.
const (
	FaultNone      Fault = iota
	FaultNoRequest       // the request is lost, so nothing is applied
	FaultNoReply         // the answer is lost, but the write is processed normally
	FaultLate            // the request waits until Land is called
)

// ErrNoAnswer comes with every OutcomeUnknown and every failed Read.
var ErrNoAnswer = errors.New("no answer (injected)")

// Memory is a store of records in memory. Use New to make one. Its methods may be called from any
// goroutine.
type Memory struct {
	mu       sync.Mutex
	buckets  int                        // number of buckets created so far; part of the store's identity
	history  int                        // incremented whenever writes are rolled back
	log      []entry                    // log[i] has revision i+1
	last     map[string]int             // the index into log, by key
	ids      map[string]policy.Revision // the revision of the write, by message ID
	late     []policy.Write
	script   func(policy.Write) Fault
	lag      int  // reads return the state this many revisions ago
	deaf     bool // watches miss all changes
	down     bool // the store answers nothing
	checks   int  // grows with every Check
	identity policy.Identity
	changed  chan struct{} // closed and replaced to wake the watches
}

type entry struct {
	cell  policy.Record
	heard bool
}

// New returns an empty store.
func New() *Memory {
	m := &Memory{changed: make(chan struct{})}
	m.reset()
	return m
}

func (m *Memory) reset() {
	m.buckets++
	m.history++
	m.identity = policy.Identity(fmt.Sprintf("bucket-%d", m.buckets))
	m.log, m.last, m.ids = nil, map[string]int{}, map[string]policy.Revision{}
}

// change runs f with the lock held and wakes the watches.
func (m *Memory) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	close(m.changed)
	m.changed = make(chan struct{})
}

// Script lets f choose the fault of every CAS from now on. A nil f turns the
// faults off.
func (m *Memory) Script(f func(policy.Write) Fault) { m.change(func() { m.script = f }) }

// Stale makes reads lag by the given number of revisions, like a leader that was cut off.
func (m *Memory) Stale(lag int) { m.change(func() { m.lag = lag }) }

// Deaf(true) makes watches miss all changes. After Deaf(false), a watch notices
// the gap at the next change or at the next call of Check.
func (m *Memory) Deaf(on bool) { m.change(func() { m.deaf = on }) }

// Check makes watches compare their view with the store.
func (m *Memory) Check() { m.change(func() { m.checks++ }) }

// Down(true) makes every read and write fail, without effect, until
// Down(false).
func (m *Memory) Down(on bool) { m.change(func() { m.down = on }) }

// Recreate replaces the store by an empty one with a new identity.
func (m *Memory) Recreate() { m.change(m.reset) }

// Rollback loses all writes above rev, although they were acknowledged. Their revisions are used
// again.
func (m *Memory) Rollback(rev policy.Revision) {
	m.change(func() {
		m.history++
		m.log = m.log[:min(int(rev), len(m.log))]
		clear(m.last)
		for i, e := range m.log {
			m.last[e.cell.Key.String()] = i
		}
		maps.DeleteFunc(m.ids, func(_ string, at policy.Revision) bool { return at > rev })
	})
}

// Damage stores an invalid value under key, as a manual edit might.
func (m *Memory) Damage(key policy.Key, why string) policy.Revision {
	var rev policy.Revision
	m.change(func() { rev = m.append(policy.Record{Key: key, Damaged: why}) })
	return rev
}

// Land applies the writes that FaultLate has held back, in the order in which they were sent. It
// returns how many were accepted.
func (m *Memory) Land() (applied int) {
	m.change(func() {
		for _, w := range m.late {
			if _, outcome := m.apply(w); outcome == policy.OutcomeOK {
				applied++
			}
		}
		m.late = nil
	})
	return applied
}

// Seq returns the last revision.
func (m *Memory) Seq() policy.Revision {
	m.mu.Lock()
	defer m.mu.Unlock()
	return policy.Revision(len(m.log))
}

// CAS works like kv.Store.CAS, with the faults chosen by Script.
func (m *Memory) CAS(ctx context.Context, w policy.Write) (rev policy.Revision, outcome policy.Outcome, err error) {
	if ctx.Err() != nil {
		return 0, policy.OutcomeUnknown, context.Cause(ctx)
	}
	m.change(func() { rev, outcome, err = m.send(w) })
	return rev, outcome, err
}

func (m *Memory) send(w policy.Write) (policy.Revision, policy.Outcome, error) {
	switch m.fault(w) {
	case FaultNoRequest:
		return 0, policy.OutcomeUnknown, ErrNoAnswer
	case FaultNoReply:
		m.apply(w)
		return 0, policy.OutcomeUnknown, ErrNoAnswer
	case FaultLate:
		m.late = append(m.late, w)
		return 0, policy.OutcomeUnknown, ErrNoAnswer
	}
	rev, outcome := m.apply(w)
	return rev, outcome, nil
}

func (m *Memory) fault(w policy.Write) Fault {
	switch {
	case m.down:
		return FaultNoRequest
	case m.script == nil:
		return FaultNone
	}
	return m.script(w)
}

func (m *Memory) apply(w policy.Write) (policy.Revision, policy.Outcome) {
	key := w.Record.Key.String()
	if rev, repeated := m.ids[w.ID]; repeated && w.ID != "" {
		return rev, policy.OutcomeOK
	}
	if m.revision(key) != w.Expect {
		return 0, policy.OutcomeRefused
	}
	rev := m.append(w.Record)
	m.ids[w.ID] = rev
	return rev, policy.OutcomeOK
}

func (m *Memory) revision(key string) policy.Revision {
	i, ok := m.last[key]
	if !ok {
		return 0
	}
	return policy.Revision(i + 1)
}

func (m *Memory) append(c policy.Record) policy.Revision {
	m.last[c.Key.String()] = len(m.log)
	c.Rev = policy.Revision(len(m.log) + 1)
	m.log = append(m.log, entry{c, !m.deaf})
	return c.Rev
}

// ReadVia is the same as Read, because Memory has no connections to choose
// from.
func (m *Memory) ReadVia(ctx context.Context, key policy.Key, _ bool) (policy.Record, error) {
	return m.Read(ctx, key)
}

// Read returns the record of key, or an older value if reads are stale.
func (m *Memory) Read(ctx context.Context, key policy.Key) (policy.Record, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		return policy.Record{}, context.Cause(ctx)
	case m.down:
		return policy.Record{}, ErrNoAnswer
	}
	for _, e := range slices.Backward(m.log[:max(0, len(m.log)-m.lag)]) {
		if e.cell.Key == key {
			return e.cell, nil
		}
	}
	return policy.Record{Key: key}, nil
}

// Watch does what kv.Store.Watch does.
func (m *Memory) Watch(ctx context.Context, deliver func(policy.View)) error {
	w := &watch{m: m, stale: true}
	for {
		v, ok, changed := w.next()
		if ok {
			deliver(v)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if ok {
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// watch is one reader of the log.
type watch struct {
	m       *Memory
	seq     int
	history int
	checks  int
	stale   bool // the watch needs a new snapshot
	lost    bool // the watch has delivered a view with Lost set
}

// next returns the next view to deliver, if there is one. The channel is closed when there may be
// another.
func (w *watch) next() (policy.View, bool, <-chan struct{}) {
	m := w.m
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := w.view()
	w.checks = m.checks
	v.Identity, v.Seq = m.identity, policy.Revision(w.seq)
	return v, ok, m.changed
}

func (w *watch) view() (policy.View, bool) {
	m := w.m
	if why := w.doubt(); why != "" && !w.stale {
		w.stale, w.lost = true, true
		return policy.View{Lost: why}, true
	}
	switch {
	case w.stale && m.down && !w.lost:
		w.lost = true
		return policy.View{Lost: ErrNoAnswer.Error()}, true
	case w.stale && m.down:
		return policy.View{}, false
	case w.stale:
		return w.snapshot(), true
	case w.seq < len(m.log) && m.log[w.seq].heard:
		w.seq++
		return policy.View{Records: []policy.Record{m.log[w.seq-1].cell}}, true
	}
	return policy.View{}, false
}

// doubt returns why the view may be out of date, or "".
func (w *watch) doubt() string {
	m := w.m
	switch {
	case m.down:
		return ErrNoAnswer.Error()
	case w.history != m.history:
		return "history of the bucket changed"
	case w.seq >= len(m.log) || m.log[w.seq].heard:
		return ""
	case w.checks != m.checks, slices.ContainsFunc(m.log[w.seq:], func(e entry) bool { return e.heard }):
		return "missed changes"
	}
	return ""
}

func (w *watch) snapshot() policy.View {
	m := w.m
	w.seq, w.history, w.stale, w.lost = len(m.log), m.history, false, false
	var cells []policy.Record
	for _, key := range slices.Sorted(maps.Keys(m.last)) {
		cells = append(cells, m.log[m.last[key]].cell)
	}
	return policy.View{Snapshot: true, Records: cells}
}
