package singleton

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

// world is one simulation. Its times are real times, which no candidate sees.
type world struct {
	*rand.Rand
	now   time.Duration
	queue queue
	ids   int

	serverSlew time.Duration // how much faster a time service makes the clock of the server, in thousandths

	job     candidate.Job
	leases  []time.Duration // sorted
	lease   time.Duration   // the longest
	forgets bool            // the store may lose the record or the bucket

	peers, newCommand bool // for the next candidates: they have a voter, and Config.NewCommand

	extraWait time.Duration // how much longer than other candidates a replica may wait for its turn

	living []*process
	store

	stormUntil  time.Duration // until then, messages are lost or late, and reads are old
	trouble     float64       // how often that happens
	outageUntil time.Duration
	quietAt     time.Duration // no fault has an effect after this time

	running   *run
	idleSince time.Duration         // when the last run or candidate has ended
	highest   policy.Epoch          // of all runs
	claims    map[policy.Nonce]bool // that were written
	restarted bool                  // the epochs were lost in a documented way
	events    []audit.Event
	round
}

// round is what has happened since the last candidates of a job began to start.
type round struct {
	starts, failures int // only recorded failures count
	succeeded        bool
	forgot           bool // the store has lost something
}

// violation ends a simulation with a panic.
type violation string

func (w *world) require(ok bool, format string, args ...any) {
	if !ok {
		panic(violation(fmt.Sprintf(format, args...)))
	}
}

func (w *world) log(format string, args ...any) {
	if *flagLog {
		fmt.Printf("%12.4f %s\n", w.now.Seconds(), fmt.Sprintf(format, args...))
	}
}

func (w *world) newID() string {
	w.ids++
	return fmt.Sprint("id", w.ids)
}

func (w *world) chance(p float64) bool { return w.Float64() < p }

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.Int64N(int64(d) + 1)) }

func oneOf[T any](w *world, list ...T) T { return list[w.IntN(len(list))] }

// disturb notes a fault whose effect lasts for d.
func (w *world) disturb(d time.Duration) { w.quietAt = max(w.quietAt, w.now+d) }

// troubled reports whether the next message has a fault.
func (w *world) troubled() bool { return w.now < w.stormUntil && w.chance(w.trouble) }

// takeoverMax is the longest time without a run, if there is no fault.
func (w *world) takeoverMax() time.Duration { return w.plainTakeoverMax() + w.extraWait }

func (w *world) plainTakeoverMax() time.Duration {
	if w.peers { // a refused candidate first asks who is left
		return w.lease + w.lease/3 + 1500*time.Millisecond
	}
	if w.termAt > 0 { // a standby learns of a new term only with its next Look
		return w.lease + w.lease/3 + 500*time.Millisecond
	}
	return w.lease + 500*time.Millisecond
}

// steady reports whether the candidates have had the time to recover from all faults.
func (w *world) steady() bool { return w.now > w.quietAt+w.takeoverMax() }

func (w *world) after(d time.Duration, do func()) {
	w.queue.added++
	heap.Push(&w.queue, &event{w.now + max(d, 0), w.queue.added, do})
}

// pass lets time pass.
func (w *world) pass(d time.Duration) {
	end := w.now + d
	for len(w.queue.events) > 0 && w.queue.events[0].at <= end {
		e := heap.Pop(&w.queue).(*event)
		w.now = e.at
		w.require(w.running != nil || len(w.living) == 0 || w.now <= max(w.quietAt, w.idleSince)+w.takeoverMax(), "takeover: nothing runs a lease after the last fault")
		e.do()
	}
	w.now = end
}

// settle lets time pass until the last fault is d ago.
func (w *world) settle(d time.Duration) {
	for w.now < w.quietAt+d {
		w.pass(w.quietAt + d - w.now)
	}
}

// send carries a message to or from a process. If the message is lost, that has an effect for the given time.
func (w *world) send(p *process, effect time.Duration, arrive func()) {
	switch troubled := w.troubled(); {
	case w.now < max(p.cutUntil, w.outageUntil), troubled && w.chance(0.5):
		w.disturb(effect)
	case troubled:
		delay := w.upTo(oneOf(w, w.lease/10, w.lease/10, 2*w.lease))
		w.disturb(delay + w.lease/5)
		w.after(delay, arrive)
	default:
		w.after(100*time.Microsecond+w.upTo(2*time.Millisecond), arrive)
	}
}

type event struct {
	at time.Duration
	n  int // events of one time keep their order
	do func()
}

type queue struct {
	events []*event
	added  int
}

func (q *queue) Len() int      { return len(q.events) }
func (q *queue) Swap(i, j int) { q.events[i], q.events[j] = q.events[j], q.events[i] }
func (q *queue) Push(e any)    { q.events = append(q.events, e.(*event)) }

func (q *queue) Less(i, j int) bool {
	a, b := q.events[i], q.events[j]
	return a.at < b.at || a.at == b.at && a.n < b.n
}

func (q *queue) Pop() any {
	last := q.events[len(q.events)-1]
	q.events = q.events[:len(q.events)-1]
	return last
}
