package applog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
)

const (
	chunkSize = 64 << 10      // a queue writes or drops about this many bytes at once
	chunksMax = 96            // most chunks in one queue
	sharedMax = 4 * chunksMax // in all queues of one pace
	chunksMin = 2             // a queue may always have this many

	bytesPerSecond = 4 << 20               // write limit for all apps together, because the store needs the same disk
	burst          = 2 * time.Second       // how much unused write allowance can accumulate
	gatherFor      = 10 * time.Millisecond // how long lines are collected into one write
	warnEvery      = 10 * time.Second
)

var (
	errTooFast = errors.New("the app prints faster than the node can write")
	newline    = []byte{'\n'}
)

// queue holds lines until write() has taken them. It has a goroutine only while there are lines.
type queue struct {
	write  func([]byte) (int, error)
	pace   *pace
	log    *slog.Logger
	onDrop func(lines int)

	mu      sync.Mutex
	chunks  []chunk
	writing chan struct{} // closed when the goroutine ends; nil: there is no goroutine

	cause    error // why lines were last dropped
	unnoted  int   // dropped lines not yet reported in the app's output
	unwarned int   // dropped lines not yet reported in a warning
	warned   time.Time
	warner   *time.Timer // nil: no warning is due
}

type chunk struct {
	prefix string // time and epoch of the first line
	text   []byte
}

func (q *queue) add(prefix, stream, text string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if n := len(q.chunks); n == 0 || len(q.chunks[n-1].text) >= chunkSize {
		next := chunk{prefix: prefix}
		if all := q.pace.chunks.Add(1); n == chunksMax || n >= chunksMin && all > sharedMax { // keep the newest lines: they say why an app has crashed
			next.text = q.takeLocked().text
			q.dropLocked(next.text, errTooFast)
			next.text = next.text[:0]
		}
		q.chunks = append(q.chunks, next)
	}
	last := &q.chunks[len(q.chunks)-1]
	last.text = append(append(append(append(last.text, prefix...), stream...), text...), '\n')
	if q.writing == nil {
		q.writing = make(chan struct{})
		go q.writeAll()
	}
}

func (q *queue) takeLocked() chunk {
	oldest := q.chunks[0]
	q.chunks = slices.Delete(q.chunks, 0, 1)
	q.pace.chunks.Add(-1)
	return oldest
}

func (q *queue) writeAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.chunks) > 0 {
		c, noted := q.takeLocked(), q.unnoted
		var note []byte
		if noted > 0 {
			note = fmt.Appendf(nil, "%sregent dropped %d lines: %v\n", c.prefix, noted, q.cause)
		}
		q.mu.Unlock()
		n, err := q.write(append(note, c.text...))
		q.pace.wait(len(c.text))
		q.mu.Lock()
		if n >= len(note) {
			q.unnoted -= noted
		}
		if err != nil {
			q.dropLocked(c.text[max(n-len(note), 0):], err)
		}
	}
	close(q.writing)
	q.writing = nil
}

func (q *queue) dropLocked(text []byte, cause error) {
	lines := bytes.Count(text, newline)
	q.cause, q.unnoted, q.unwarned = cause, q.unnoted+lines, q.unwarned+lines
	q.onDrop(lines)
	if q.warner == nil {
		q.warner = time.AfterFunc(warnEvery-time.Since(q.warned), q.warn)
	}
}

// warn logs how many lines were dropped. It runs on its own goroutine, because the logger may block.
func (q *queue) warn() {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines, cause := q.unwarned, q.cause
	q.mu.Unlock()
	q.log.Warn("dropped lines of an app's output", "lines", lines, "cause", cause)
	q.mu.Lock()
	q.warned, q.warner = time.Now(), nil
	if q.unwarned -= lines; q.unwarned > 0 {
		q.warner = time.AfterFunc(warnEvery, q.warn)
	}
}

// warning describes the dropped lines for which the app's log has no "dropped N lines" entry yet, or
// returns "".
func (q *queue) warning() string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.unnoted == 0 {
		return ""
	}
	return fmt.Sprintf("dropped %d lines: %v", q.unnoted, q.cause)
}

func (q *queue) close(deadline time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if writing := q.writing; writing != nil {
		q.mu.Unlock()
		async.ReceiveWithin(context.Background(), writing, time.Until(deadline))
		q.mu.Lock()
	}
	q.chunks = nil
	if q.warner != nil {
		q.warner.Stop()
	}
}

// pace limits several queues together to bytesPerSecond. They take turns, so a flood from one app
// does not hold back the lines of the others.
type pace struct {
	chunks atomic.Int32 // in all its queues

	lifted atomic.Bool // the node stops, so nobody pauses any more
	mu     sync.Mutex
	next   time.Time
}

// wait pauses after a write of this size.
func (p *pace) wait(size int) {
	p.mu.Lock()
	pause := max(time.Until(p.next), -burst) + time.Duration(size)*time.Second/bytesPerSecond
	p.next = time.Now().Add(pause)
	if p.lifted.Load() {
		pause = 0
	} else if size < chunkSize {
		pause = max(pause, gatherFor)
	}
	p.mu.Unlock()
	time.Sleep(pause)
}
