// Package spool (not for users) keeps a stuck disk or log from holding up the code that renews leases and kills apps.
package spool

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
)

// Patience is how long Queue.Do waits. Tests wait longer.
var Patience = 20 * time.Millisecond

const (
	flushMax = 2 * time.Second
	linesMax = 4096 // lines that wait for a log
)

// Queue runs functions in order. It has a goroutine only while it has work. The zero value is ready to use.
type Queue struct {
	mu      sync.Mutex
	jobs    []job     // the first one runs
	began   time.Time // when the first one began
	dropped int
}

type job struct {
	run    func()
	queued time.Time
	done   chan struct{}
}

// Do queues f, and waits for it up to Patience. It does not wait at all while the queue is stuck.
func (q *Queue) Do(f func()) {
	j := job{f, time.Now(), make(chan struct{})}
	q.mu.Lock()
	if q.jobs = append(q.jobs, j); len(q.jobs) == 1 {
		q.began = j.queued
		go q.work(j)
	}
	until := q.jobs[0].queued.Add(Patience)
	q.mu.Unlock()
	j.await(until)
}

func (j job) await(until time.Time) {
	async.ReceiveWithin(context.Background(), j.done, time.Until(until))
}

func (q *Queue) work(j job) {
	for more := true; more; {
		j.run()
		q.mu.Lock()
		close(j.done)
		q.jobs[0], q.jobs, q.began = job{}, q.jobs[1:], time.Now()
		if more = len(q.jobs) > 0; more {
			j = q.jobs[0]
		}
		q.mu.Unlock()
	}
}

// Flush waits until the queue is empty, but at most two seconds. The time for which it has been stuck counts too.
func (q *Queue) Flush() {
	q.mu.Lock()
	if len(q.jobs) == 0 {
		q.mu.Unlock()
		return
	}
	last, until := q.jobs[len(q.jobs)-1], q.began.Add(flushMax)
	q.mu.Unlock()
	last.await(until)
}

// doOrDrop is Do with a limit on the length of the queue. f learns how many were dropped just before it.
func (q *Queue) doOrDrop(f func(dropped int)) {
	q.mu.Lock()
	dropped, full := q.dropped, len(q.jobs) >= linesMax
	if q.dropped++; !full {
		q.dropped = 0
	}
	q.mu.Unlock()
	if !full {
		q.Do(func() { f(dropped) })
	}
}

// Logger returns a logger that writes through the queue. If too many lines wait, it drops the new ones, and says so later.
func (q *Queue) Logger(log *slog.Logger) *slog.Logger {
	if h, ok := log.Handler().(handler); ok { // two queues in a row would only cost time
		return slog.New(h)
	}
	return slog.New(handler{log.Handler(), q})
}

type handler struct {
	slog.Handler
	queue *Queue
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	h.queue.doOrDrop(func(dropped int) {
		if dropped > 0 {
			slog.New(h.Handler).Warn("dropped lines of this log, because its reader or its disk was too slow", "lines", dropped)
		}
		_ = h.Handler.Handle(ctx, r) // there is no other place to report an error
	})
	return nil
}

func (h handler) WithAttrs(a []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(a), h.queue}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}

// Writer writes through its queue. It reports no errors, and drops text if too much waits.
type Writer struct {
	Queue
	To io.Writer
}

func (w *Writer) Write(text []byte) (int, error) {
	text = bytes.Clone(text)
	w.doOrDrop(func(int) { _, _ = w.To.Write(text) })
	return len(text), nil
}
