package peer

// This file runs in the child. It knows which functions of the program may run, and ends a program whose function is late.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/app/late"
)

// functions is the program, as its node sees it.
type functions struct {
	pid         int
	out         *outbox
	stderr      *os.File
	level       slog.LevelVar
	endsProgram bool          // see late.Rule
	gone        chan struct{} // closed when no thread of the program is left
	silent      atomic.Int64  // for how many turns of awaitSilence

	mu    sync.Mutex
	last  callID
	calls map[callID]*call
}

// call is one call of a function. It counts as running from its sending on.
type call struct {
	id       callID
	name     string
	returned chan error // gets one result
}

func newFunctions(pid int, out *outbox, stderr *os.File) *functions {
	return &functions{pid: pid, out: out, stderr: stderr, gone: make(chan struct{}), calls: map[callID]*call{}}
}

// listen returns when the program is gone. The kernel closes the socket after its last thread has ended, also at an exec.
func (f *functions) listen(messages *json.Decoder, stop func()) {
	for {
		var m toNode
		err := messages.Decode(&m)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, unix.ECONNRESET) {
			break
		} else if err != nil {
			panic(err) // this proves nothing, so the leash must end the program
		}
		f.silent.Store(0)
		f.level.Set(m.Level)
		if m.Returned != nil {
			f.end(m.Returned.Call, m.Returned.err())
		}
		if m.Stop {
			stop()
		}
	}
	time.AfterFunc(firstprocess.OrphanMax, func() { os.Exit(1) })
	close(f.gone)
}

// call stands for a function inside the node.
func (f *functions) call(ctx context.Context, s manager.Start) error {
	c := f.begin(s)
	defer context.AfterFunc(ctx, func() { f.cancel(c, context.Cause(ctx)) })()
	select {
	case err := <-c.returned:
		return err
	case <-f.gone:
		if s.Due.IsZero() {
			<-ctx.Done() // the node stops now, and the end of a function would count as its crash
		}
		return errors.New("the program has crashed or was killed")
	}
}

func (f *functions) begin(s manager.Start) *call {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last++
	c := &call{id: f.last, name: string(s.App), returned: make(chan error, 1)}
	f.calls[c.id] = c
	f.out.send(toProgram{Begin: &beginning{Call: c.id, Start: s, NATSURL: s.NATS.URL}})
	return c
}

func (f *functions) cancel(c *call, cause error) {
	f.out.send(toProgram{Cancel: cancelationOf(c.id, cause)})
}

func (f *functions) end(id callID, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c := f.calls[id]; c != nil { // otherwise it was given up
		delete(f.calls, id)
		c.returned <- err
	}
}

func (f *functions) running() []*call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.calls))
}

// isLate lets the program apply its rule, so that its own logger says why. A program that is too busy for that is killed.
func (f *functions) isLate(name, why string) {
	f.out.send(toProgram{Late: &lateness{Name: name, Why: why}})
	if f.endsProgram && !async.ReceiveWithin(context.Background(), f.gone, late.LogMax) {
		f.kill(why)
	}
}

func (f *functions) kill(why string) {
	if os.Getppid() != f.pid { // the program has ended, and another process may have its ID
		return
	}
	said := async.Go(func() { _, _ = fmt.Fprintln(f.stderr, "regent ends this program:", why) })
	async.ReceiveWithin(context.Background(), said, late.LogMax) // stderr may block
	if err := unix.Kill(f.pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		os.Exit(1) // the leash needs no permission
	}
}

// abandon frees the functions of a program that stands still, so that they can run elsewhere.
func (f *functions) abandon(silence time.Duration) {
	for _, c := range f.running() {
		f.cancel(c, manager.ErrFenced)
		f.isLate(c.name, fmt.Sprintf("it has stood still for %v while it should run the function %s", silence, c.name))
		if f.endsProgram {
			return // the calls end when the program is gone
		}
		f.end(c.id, late.ErrGivenUp)
	}
}

// awaitSilence returns true at the next turn at which the program has been silent for longer than the limit. It returns false
// if ctx ends, or the program is gone. It counts turns, because the node may have stood still too.
func (f *functions) awaitSilence(ctx context.Context, limit time.Duration) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-f.gone:
			return false
		case <-time.After(aliveEvery):
			if time.Duration(f.silent.Add(1))*aliveEvery > limit {
				return true
			}
		}
	}
}

// awaitWord reports whether a silent program goes on.
func (f *functions) awaitWord(ctx context.Context) bool {
	for f.silent.Load() > 1 && !async.Closed(f.gone) && async.Sleep(ctx, aliveEvery/4) {
	}
	return ctx.Err() == nil && !async.Closed(f.gone)
}
