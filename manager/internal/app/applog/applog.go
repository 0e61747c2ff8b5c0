// Package applog (not for users) keeps the output of apps in files, and hands it to the node's own log.
//
// An app never waits for the files or the log. Each has a queue, and a full queue drops its oldest lines.
// In the queues and in the files, a line is "TIME EPOCH STREAM TEXT".
package applog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// Logs has the logs of all apps of a node. All exported fields are required.
type Logs struct {
	Dir    string
	Node   node.Name
	Logger *slog.Logger
	Print  func(policy.Line)                            // writes to the node's own log; may block
	OnDrop func(app policy.App, from string, lines int) // must not block

	opening             sync.Mutex // guards apps
	apps                map[policy.App]*Log
	filePace, printPace pace

	// adding is one lock for Log.Add of all apps. With a lock per app, each app that prints nonstop
	// would keep a goroutine busy, and together they could delay the renewal of the lease.
	adding sync.Mutex
}

// Log receives the output of one app.
type Log struct {
	files            files
	toFiles, toPrint *queue
	reading          chan struct{} // one reader at a time, because a hanging disk costs a thread for each

	mu     *sync.Mutex // Logs.adding
	epoch  policy.Epoch
	milli  int64  // the Unix millisecond for which prefix was formatted
	prefix string // "TIME EPOCH "; formatting it for each line would slow down the app

	excerpts map[policy.ExcerptKind]policy.Line
}

// Open returns the log of an app. It does not touch the disk. A second call for an app returns the same log.
func (all *Logs) Open(app policy.App, keep config.Logs) *Log {
	all.opening.Lock()
	defer all.opening.Unlock()
	if l := all.apps[app]; l != nil {
		return l
	}
	newQueue := func(name string, p *pace, write func([]byte) (int, error)) *queue {
		return &queue{
			write: write, pace: p, log: all.Logger.With("app", string(app), "from", name),
			onDrop: func(lines int) { all.OnDrop(app, name, lines) },
		}
	}
	l := &Log{files: files{filepath.Join(all.Dir, string(app)), keep}, reading: make(chan struct{}, 1), mu: &all.adding}
	l.excerpts = map[policy.ExcerptKind]policy.Line{}
	l.toFiles = newQueue("files", &all.filePace, l.files.write)
	l.toPrint = newQueue("node_log", &all.printPace, func(text []byte) (int, error) {
		for _, line := range all.parse(app, text, time.Time{}) {
			all.Print(line)
		}
		return len(text), nil
	})
	if all.apps == nil {
		all.apps = map[policy.App]*Log{}
	}
	all.apps[app] = l
	return l
}

// diskMax is how long Close and Read wait for a disk that may hang.
const diskMax = 3 * time.Second

// Close writes the lines that are still in the queues. Call it after the apps have ended.
func (all *Logs) Close() {
	all.filePace.lifted.Store(true)
	all.printPace.lifted.Store(true)
	deadline := time.Now().Add(diskMax)
	for _, l := range all.apps {
		l.toFiles.close(deadline)
		l.toPrint.close(deadline)
	}
}

// SetEpoch sets the epoch of the following lines.
func (l *Log) SetEpoch(epoch policy.Epoch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epoch, l.milli = epoch, 0
}

// Add queues a line, which must not contain a newline. It never waits for a disk.
func (l *Log) Add(text string, stderr bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.updatePrefix()
	stream := "stdout "
	if stderr {
		stream = "stderr "
	}
	l.toFiles.add(l.prefix, stream, text)
	l.toPrint.add(l.prefix, stream, text)
}

func (l *Log) updatePrefix() {
	if now := time.Now(); now.UnixMilli() != l.milli {
		l.milli, l.prefix = now.UnixMilli(), fmt.Sprintf("%s %d ", now.UTC().Format(policy.LineTimeFormat), l.epoch)
	}
}

// Mark adds a line of the node to the files of an app, if the app has any.
func (all *Logs) Mark(app policy.App, epoch policy.Epoch, stream, text string) {
	all.opening.Lock()
	l := all.apps[app]
	all.opening.Unlock()
	if l == nil {
		return
	}
	l.SetEpoch(epoch)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.updatePrefix()
	l.toFiles.add(l.prefix, stream+" ", strings.ReplaceAll(text, "\n", " "))
}

// parse decodes log lines, and omits those older than the given time. It skips damaged lines, which a
// power failure can leave in a file.
func (all *Logs) parse(app policy.App, text []byte, since time.Time) []policy.Line {
	lines := []policy.Line{}
	for line := range strings.Lines(string(text)) {
		parts := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 4)
		if len(parts) < 4 {
			continue
		}
		at, timeErr := time.Parse(time.RFC3339, parts[0])
		epoch, err := strconv.ParseUint(parts[1], 10, 64)
		if timeErr == nil && err == nil && !at.Before(since) {
			lines = append(lines, policy.Line{Time: at, App: app, Node: all.Node, Epoch: policy.Epoch(epoch), Stream: parts[2], Text: parts[3]})
		}
	}
	return lines
}

var errDiskHangs = errors.New("the disk with the log files does not answer")

// Read returns one page of an app's log. The page is empty if this node does not have the app.
func (all *Logs) Read(ctx context.Context, app policy.App, q policy.LogQuery) (policy.LogPage, error) {
	all.opening.Lock()
	l := all.apps[app]
	all.opening.Unlock()
	if l == nil {
		return policy.LogPage{Lines: []policy.Line{}}, nil
	}
	if q.Excerpts {
		return all.excerptsOf(app, l), nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, diskMax, errDiskHangs)
	defer cancel()
	var page policy.LogPage
	var err error
	read := func() {
		var text []byte
		text, err = l.files.read(q, &page)
		page.Lines, page.Warning = all.parse(app, text, q.Since), cmp.Or(l.toFiles.warning(), page.Warning)
		<-l.reading
	}
	if !async.Send(ctx, l.reading, struct{}{}) || !async.Receive(ctx, async.Go(read)) {
		return policy.LogPage{}, context.Cause(ctx)
	}
	return page, err
}
