package peer

// This file runs in the child. It knows which functions of the program may run, and holds or kills the program.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager"
)

// functions is the program, as its node sees it.
type functions struct {
	pid    int
	out    *outbox
	stderr *os.File
	level  slog.LevelVar
	gone   chan struct{} // closed when no thread of the program is left
	silent atomic.Int64  // for how many turns of watchSilence

	stillAndIdle chan struct{} // see watchSilence
	sweeper      sweeper

	mu      sync.Mutex
	last    callID
	calls   map[callID]*call
	family  family
	tethers tethers

	holding sync.Mutex
	holders int
	release func()
	stopped subprocesses
}

// call is one call of a function. It counts as running from its sending on.
type call struct {
	id   callID
	over chan struct{} // closed when the function has returned, or the program is gone
	err  error         // valid after that
}

func newFunctions(pid int, out *outbox, stderr *os.File, s sweeper) *functions {
	return &functions{pid: pid, out: out, stderr: stderr, sweeper: s, family: family{program: pid},
		gone: make(chan struct{}), stillAndIdle: make(chan struct{}), calls: map[callID]*call{}}
}

// listen returns when the program is gone. The kernel closes the socket after its last thread has ended, also at an exec.
func (f *functions) listen(messages *json.Decoder, trail io.Reader, stop func()) {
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
			f.noteReturn(*m.Returned)
		}
		if m.Stop {
			stop()
		}
	}
	time.AfterFunc(firstprocess.OrphanMax, func() { os.Exit(1) })
	f.killStopped()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.calls) > 0 {
		f.family.end(trail)
		f.sweeper.rest()
	}
	close(f.gone)
	for _, c := range f.calls {
		close(c.over)
	}
	clear(f.calls)
}

func (f *functions) begin(s manager.Start) *call {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last++
	c := &call{id: f.last, over: make(chan struct{})}
	if async.Closed(f.gone) {
		close(c.over)
		return c
	}
	if len(f.calls) == 0 {
		f.family.begin()
		f.sweeper.watch(&f.family)
	}
	f.calls[c.id] = c
	f.out.send(toProgram{Begin: &beginning{Call: c.id, Start: s, NATSURL: s.NATS.URL}})
	return c
}

func (f *functions) cancel(c *call, cause error) {
	f.out.send(toProgram{Cancel: cancelationOf(c.id, cause)})
}

func (f *functions) noteReturn(r returned) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.calls[r.Call]
	delete(f.calls, r.Call)
	if len(f.calls) == 0 {
		f.tethers.keepOnly(nil)
		f.sweeper.rest()
	}
	if r.Failed {
		c.err = errors.New(r.Error)
	}
	close(c.over)
}

// kill ends the program. Its logger could not say why any more, so the reason goes to its stderr.
func (f *functions) kill(reason string) {
	if async.Closed(f.gone) || os.Getppid() != f.pid {
		return
	}
	said := async.Go(func() { _, _ = fmt.Fprintln(f.stderr, "regent kills this program:", reason) })
	async.ReceiveWithin(context.Background(), said, 5*time.Millisecond) // stderr may block
	if err := unix.Kill(f.pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		os.Exit(1) // the leash needs no permission
	}
}

// killStopped follows the end of the program.
func (f *functions) killStopped() {
	f.holding.Lock()
	defer f.holding.Unlock()
	f.stopped.signal(unix.SIGKILL)
	f.stopped = nil
}

// watchSilence ends a program that hangs, so that its functions run elsewhere. If none runs, it only signals stillAndIdle.
// It counts turns, because the node may have stood still too.
func (f *functions) watchSilence(limit time.Duration) {
	for range time.Tick(aliveEvery) {
		f.lookAtFamily()
		if f.isHeld() {
			f.silent.Store(0)
		}
		switch {
		case time.Duration(f.silent.Add(1))*aliveEvery <= limit:
		case f.anyRuns():
			f.kill(fmt.Sprintf("it has stood still for %v while it should run a function", limit))
		default:
			async.Offer(f.stillAndIdle, struct{}{})
		}
	}
}

// awaitWord reports whether a silent program goes on.
func (f *functions) awaitWord(ctx context.Context) bool {
	for f.silent.Load() > 1 && !async.Closed(f.gone) && async.Sleep(ctx, aliveEvery/4) {
	}
	return ctx.Err() == nil && !async.Closed(f.gone)
}

func (f *functions) lookAtFamily() {
	if !f.anyRuns() {
		return
	}
	now := procinfo.Children(f.pid)
	if os.Getppid() != f.pid { // another process may have the ID by now
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.family.note(now)
	f.family.followMark()
	if len(f.calls) > 0 { // the last function may have returned meanwhile
		f.tethers.keepOnly(f.family.seen)
	}
}

func (f *functions) anyRuns() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.calls) > 0
}

// hold keeps the program still until each successful call has its unhold.
func (f *functions) hold(ctx context.Context) (err error) {
	f.holding.Lock()
	defer f.holding.Unlock()
	if f.holders == 0 {
		if f.release, err = hold(ctx, f.pid); err != nil {
			return err
		}
		f.mu.Lock()
		f.stopped = stopSubprocesses(&f.family)
		f.mu.Unlock()
	}
	f.holders++
	return nil
}

func (f *functions) unhold() {
	f.holding.Lock()
	defer f.holding.Unlock()
	f.holders--
	if f.holders == 0 {
		f.stopped.signal(unix.SIGCONT)
		f.stopped = nil
		f.release()
	}
}

func (f *functions) isHeld() bool {
	f.holding.Lock()
	defer f.holding.Unlock()
	return f.holders > 0
}
