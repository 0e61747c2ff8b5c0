package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
)

const (
	historyMax     = 16384                  // events that wait for the store: enough for hours of an outage, or the failover of 4000 apps
	appendTogether = 128                    // events in one attempt
	logMax         = 8192                   // events that wait for the log
	appendMin      = time.Second            // timeout of the first attempt to store events
	appendMax      = 3 * time.Second        // later attempts get more time, because the store may be far away
	appendRetry    = 200 * time.Millisecond // pause between two attempts
	textMax        = 4 << 10                // bytes of a text from an app or a client: it must fit into a NATS message
)

// Note writes an event to the log, and to the history as soon as the store accepts it. It never
// blocks: the agent drops and counts events that it has no room for.
func (a *Agent) Note(e audit.Event) {
	e.Detail, e.App = truncate(e.Detail), policy.App(truncate(string(e.App)))
	if e.Who != nil {
		e.Who = &access.Caller{Name: truncate(e.Who.Name), Role: e.Who.Role, From: truncate(e.Who.From)}
	}
	if e.ReportsDeath() {
		a.noteDeath(e)
		return
	}
	e.By, e.Process, e.Clock = a.opts.Self, a.opts.ID, a.opts.ClockID
	e.Mono = cmp.Or(e.Mono, time.Duration(a.opts.Clock.Now()))
	e.Time = time.UnixMilli(a.opts.Clock.Wall()).UTC()
	a.history.add(e, true)
	a.opts.Metrics.CountEvent(e)
}

// noteDeath passes on the report of a death. The log and the metrics leave out deaths before this run of the
// node, and the metrics count only the deaths that this node has proved.
func (a *Agent) noteDeath(e audit.Event) {
	news := e.Time.UnixMilli() >= a.born
	a.history.add(e, news)
	if news && e.By == a.opts.Self && e.Clock != "" {
		a.opts.Metrics.CountEvent(e)
	}
}

func truncate(text string) string {
	if len(text) <= textMax {
		return text
	}
	return strings.ToValidUTF8(text[:textMax], "") + "…"
}

// history brings events to the log, the journal and the store. None of the three waits for another:
// the store may be down for hours, the disk may hang, and the log may be a pipe that nobody reads.
type history struct {
	log       *slog.Logger
	toLog     chan *audit.Event
	toStore   chan *audit.Event
	toJournal chan *audit.Event // a nil event says that the store has all earlier events
	hasEnd    atomic.Bool       // the end of an instance waits in toStore

	mu      sync.Mutex
	closed  bool
	count   uint64
	waiting uint64 // events that the store does not have yet
	lost    uint64 // events that the store will not get
	gap     uint64 // events lost in a row; the next stored event reports the gap
}

func newHistory(log *slog.Logger) *history {
	return &history{
		log: log, toLog: make(chan *audit.Event, logMax),
		toStore: make(chan *audit.Event, historyMax), toJournal: make(chan *audit.Event, historyMax),
	}
}

func (h *history) add(e audit.Event, log bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return
	}
	room := h.waiting < historyMax
	if !e.ReportsDeath() {
		h.count++
		e.N = h.count
		if room {
			e.Lost, h.gap = h.gap, 0
		} else {
			h.gap++
		}
	}
	if room {
		h.waiting++
		h.toStore <- &e
		if e.Type == audit.AppStopped || e.Type == audit.AppExited || e.Type == audit.AppStartFailed {
			h.hasEnd.Store(true)
		}
		trySend(h.toJournal, &e)
	} else {
		h.lost++
	}
	if log {
		trySend(h.toLog, &e)
	}
}

// start starts the writers. flush() waits up to flushMax for pending events, and then stops the
// writers.
func (h *history) start(appendEvents func(context.Context, ...audit.Event) error, j *Journal) (flush func(wait bool)) {
	ctx, cancel := context.WithCancel(context.Background())
	store := func(events ...audit.Event) bool { // retries until ctx ends
		for timeout := appendMin; ctx.Err() == nil; Sleep(ctx, appendRetry) {
			attempt, cancel := context.WithTimeout(ctx, timeout)
			err := appendEvents(attempt, events...)
			cancel()
			if err == nil {
				return true
			}
			timeout = min(timeout+appendMin/2, appendMax)
		}
		return false
	}
	var writers sync.WaitGroup
	writers.Go(h.writeLog)
	writers.Go(func() { h.writeStore(store) })
	writers.Go(func() { h.writeJournal(j) })
	writers.Go(func() { j.replay(store) })
	return func(wait bool) {
		if !wait {
			cancel()
		}
		h.mu.Lock()
		h.closed = true
		h.mu.Unlock()
		close(h.toLog)
		close(h.toStore)
		defer time.AfterFunc(flushMax, cancel).Stop()
		writers.Wait()
	}
}

func (h *history) writeLog() {
	for e := range h.toLog {
		level := slog.LevelInfo
		if e.Type == audit.DoubleOwner { // this must never happen
			level = slog.LevelError
		} else if e.Warning || e.Type == audit.AppStartFailed {
			level = slog.LevelWarn
		}
		h.log.Log(context.Background(), level, string(e.Type), "app", string(e.App), "node", string(e.Node), "from", string(e.From), "epoch", uint64(e.Epoch), "detail", e.Text())
	}
}

func (h *history) writeStore(store func(...audit.Event) bool) {
	defer close(h.toJournal)
	backlog := false
	for e := range h.toStore {
		if !backlog {
			h.awaitEndOfBurst()
		}
		events := []audit.Event{*e}
		for len(events) < appendTogether && len(h.toStore) > 0 {
			events = append(events, *<-h.toStore)
		}
		stored := storeInParts(store, events)
		h.mu.Lock()
		if !stored {
			h.lost += uint64(len(events))
		} else if h.waiting -= uint64(len(events)); h.waiting == 0 {
			trySend(h.toJournal, nil)
		}
		backlog = len(events) == appendTogether && len(h.toStore) > 0
		pause := backlog && !h.closed
		h.mu.Unlock()
		if pause { // leave most of the time to the leases and claims
			time.Sleep(audit.BurstGap)
		}
	}
	if h.waiting > 0 {
		// This is normal when all nodes stop: the last ones have no quorum.
		h.log.Info("the last events are not in the history yet: the node adds them after its next start", "events", h.waiting)
	}
}

// storeInParts stores each report of a death alone, because the store must first look for an earlier report.
func storeInParts(store func(...audit.Event) bool, events []audit.Event) bool {
	for len(events) > 0 {
		n := slices.IndexFunc(events, func(e audit.Event) bool { return e.ReportsDeath() })
		if n < 0 {
			n = len(events)
		}
		if n = max(n, 1); !store(events[:n]...) {
			return false
		}
		events = events[n:]
	}
	return true
}

func (h *history) awaitEndOfBurst() {
	begun, burst := time.Now(), audit.Burst{Waiting: len(h.toStore)}
	for over := false; !over; over = burst.IsOver(time.Since(begun), len(h.toStore), h.hasEnd.Swap(false)) {
		time.Sleep(audit.BurstGap)
	}
}

func (h *history) writeJournal(j *Journal) {
	broken := false
	warn := func(err error) { h.log.Warn("can't keep the history on disk", "err", err) }
	j.lateSyncFails = warn
	for e := range h.toJournal {
		events := []*audit.Event{e}
		for len(h.toJournal) > 0 && len(events) < appendTogether {
			events = append(events, <-h.toJournal)
		}
		err := j.write(events...)
		if err != nil && !broken {
			warn(err)
		}
		broken = err != nil
	}
}

const (
	journalNow = "history.jsonl"      // events of this run of the node
	journalOld = "history-left.jsonl" // events of earlier runs
	journalMax = 8 << 20              // bytes
)

// The type is a part of the event's subject. The store would never accept an event with a damaged type.
var isType = lazy.Compile(`^\w+$`)

// Journal keeps events on disk until the store has them. So the next run of a node can add them to
// the history if this run is killed, or stops without a quorum. Only the end of a node is synced.
type Journal struct {
	file    *os.File
	size    int
	old     []audit.Event
	oldPath string

	lateSyncFails func(error) // may be nil
}

// OpenJournal opens the journal in a data directory.
func OpenJournal(dir string) (j *Journal, err error) {
	j = &Journal{oldPath: filepath.Join(dir, journalOld)}
	path := filepath.Join(dir, journalNow)
	if lines := append(j.load(j.oldPath), j.load(path)...); len(lines) > 0 {
		if err := disk.Replace(j.oldPath, lines); err != nil {
			return nil, fmt.Errorf("save the events of this node's earlier runs: %w", err)
		}
	}
	j.file, err = os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o600)
	return j, err
}

// load adds the events of a file to j.old, and returns their lines. It skips lines that it can't
// read: a crash may have cut off the last one.
func (j *Journal) load(path string) (lines []byte) {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 2*journalMax))
	for line := range bytes.SplitSeq(text, []byte("\n")) {
		var e audit.Event
		if json.Unmarshal(line, &e) == nil && e.Process != "" && e.N != 0 && isType.MatchString(string(e.Type)) {
			j.old = append(j.old, e)
			lines = fmt.Appendf(lines, "%s\n", line)
		}
	}
	return lines
}

// ReadJournal returns the lines of the journal in a data directory, oldest first. The node may be running.
func ReadJournal(dir string) (lines [][]byte, _ error) {
	for _, name := range []string{journalOld, journalNow} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		lines = slices.AppendSeq(lines, bytes.Lines(text))
	}
	return lines, nil
}

// replay stores the events of earlier runs, and then deletes their file.
func (j *Journal) replay(store func(...audit.Event) bool) {
	for _, e := range j.old {
		if !store(e) {
			return
		}
	}
	_ = os.Remove(j.oldPath) // if the file stays, the next run repeats events, which does no harm
}

// write adds events to the journal. A nil event removes all earlier events of this run.
func (j *Journal) write(events ...*audit.Event) (err error) {
	var lines []byte
	var left, death bool
	for _, e := range events {
		if e == nil {
			lines, j.size, err = nil, 0, j.file.Truncate(0)
		} else if line, invalid := e.MarshalJSON(); invalid == nil && j.size+len(lines) <= journalMax {
			lines = append(append(lines, line...), '\n')
			left, death = left || e.Type == audit.NodeLeft, death || e.Type == audit.NodeDown
		}
	}
	if len(lines) == 0 {
		return err
	}
	n, writeErr := j.file.Write(lines)
	j.size += n
	if left && writeErr == nil {
		writeErr = j.file.Sync()
	} else if death {
		time.AfterFunc(policy.FailoverHeadStart, j.syncLate)
	}
	return cmp.Or(err, writeErr)
}

// syncLate runs in the background, so the node may have closed the file by now.
func (j *Journal) syncLate() {
	err := j.file.Sync()
	if err != nil && !errors.Is(err, os.ErrClosed) && j.lateSyncFails != nil {
		j.lateSyncFails(err)
	}
}

// Close closes the file.
func (j *Journal) Close() { _ = j.file.Close() }
