package peer

// This file runs in the program. It starts the child, and calls and cancels the functions as the node says.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/unstable"
)

const (
	aliveEvery = time.Second
	helloMax   = 20 * time.Second // a package may block when it is initialized in the child
	lastLogMax = 2 * time.Second  // the program's logger may block
	stopMargin = 30 * time.Second // a node that needs this much longer to stop than its functions hangs
)

var errNoNode = fmt.Errorf("%w: the process of the node does not answer", manager.ErrFenced)

// parent is the program's side of the child.
type parent struct {
	Program
	child  *os.Process
	socket *os.File
	leash  leash
	rule   *late.Rule
	ended  <-chan struct{}  // closed when the child is gone
	state  *os.ProcessState // valid after that; nil if the program reaps all its children itself
	logins *keys.AppLogins
	logged <-chan struct{} // closed after the child's last line

	sending sync.Mutex
	silent  atomic.Int64 // for how many turns of watchSilence

	mu    sync.Mutex
	calls map[callID]ownCall
}

// ownCall is a call of a function that has neither returned nor been given up.
type ownCall struct {
	name   string
	cancel context.CancelCauseFunc
	over   chan struct{}
}

func (p Program) runInChild(ctx context.Context, rule *late.Rule) error {
	par, err := p.startChild(rule)
	if err != nil {
		return noChild(err)
	}
	messages := json.NewDecoder(par.socket)
	if err := par.awaitHello(ctx, messages); err != nil {
		return noChild(err)
	}
	par.send(toNode{Settings: &p.Settings, EndsProgram: rule.EndsProgram()})
	stopSignals := async.Start(context.Background(), func(alive context.Context) {
		for async.Sleep(alive, aliveEvery) {
			par.send(toNode{})
		}
	})
	defer stopSignals()
	defer async.Start(context.Background(), par.watchSilence)()
	defer context.AfterFunc(ctx, func() {
		go par.send(toNode{Stop: true})               // a child that stands still reads nothing
		finishAndReturn := 2 * p.Timing.StopTimeout() // a run of a job gets that time twice
		if !async.ReceiveWithin(context.Background(), par.ended, finishAndReturn+stopMargin) {
			_ = par.child.Kill()
		}
	})()

	why := par.obey(messages)
	state := par.end()
	if why == "" {
		why = "the process of the node has died: " + state
	}
	return errors.New(why)
}

func noChild(err error) error {
	return fmt.Errorf("regent.Main needs a second process of this program, which could not start: %w. Without regent.Main, the program needs only one process", err)
}

// awaitHello ends the child if it returns an error.
func (par *parent) awaitHello(ctx context.Context, messages *json.Decoder) error {
	err, inTime := async.Within(ctx, helloMax, func() error { return messages.Decode(new(toProgram)) })
	switch {
	case !inTime:
		par.end()
		return fmt.Errorf("it has not reached that call within %v. A package may wait for a lock or a file when it is initialized a second time", helloMax)
	case err != nil:
		return fmt.Errorf("it has ended before that call (%s). Make it the first call in main, and check that each package can be initialized a second time", par.end())
	}
	return nil
}

func (p Program) startChild(rule *late.Rule) (*parent, error) {
	logins, err := p.newLogins()
	if err != nil {
		return nil, err
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = null.Close() }()
	log, nodesLog, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = nodesLog.Close() }()
	par := &parent{Program: p, rule: rule, logins: logins, calls: map[callID]ownCall{}}
	par.logged = async.Go(func() {
		copyLog(p.Log, log)
		_ = log.Close()
	})
	var nodesEnd *os.File
	if par.leash, nodesEnd, err = newLeash(); err != nil {
		return nil, err
	}
	defer func() { _ = nodesEnd.Close() }()

	files := []*os.File{null, null, null, nodesLog, os.Stderr}
	par.child, _, par.socket, err = samehost.Reexec(childName, os.ProcAttr{Env: childEnv(), Files: files, Sys: &syscall.SysProcAttr{}})
	if err != nil {
		par.leash.Close()
		return nil, err
	}
	par.ended = async.Go(par.awaitChild)
	if err := sendLeash(par.socket, nodesEnd); err != nil {
		return nil, fmt.Errorf("%w (%s)", err, par.end())
	}
	return par, nil
}

// childEnv is this process's own, because the init functions of other packages may need it.
func childEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, samehost.ParentVariable+"=") })
}

// awaitChild also ends the reading of the socket. A process that an init function has started may keep the other end open.
func (par *parent) awaitChild() {
	par.state, _ = par.child.Wait()
	if raw, err := par.socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
}

func (p Program) newLogins() (*keys.AppLogins, error) {
	cookie, err := manager.NewCookie(p.Cookie)
	if err != nil {
		return nil, err
	}
	authority, err := cred.Derive(cookie, unstable.DefaultCluster)
	if err != nil {
		return nil, err
	}
	return &keys.AppLogins{Authority: cred.NewCurrentAuthority(authority)}, nil
}

// end makes sure that the child is gone, and says how it has ended. A function that still runs has no lease any more.
func (par *parent) end() string {
	_ = par.child.Kill()
	<-par.ended
	par.endCalls("has died")
	_ = par.socket.Close() // not earlier: the node takes that for the end of all functions
	par.leash.Close()
	async.ReceiveWithin(context.Background(), par.logged, lastLogMax)
	return par.state.String()
}

// watchSilence is for a child that stands still. Without OnLate, the kernel ends it in time, and the leash ends the program.
// It counts turns, because the program may have stood still too.
func (par *parent) watchSilence(ctx context.Context) {
	limit := int64((par.Timing.Lease - par.Timing.Grace) / aliveEvery)
	for async.Sleep(ctx, aliveEvery) {
		if par.silent.Add(1) != limit {
			continue
		}
		par.Show(View{})
		if !par.rule.EndsProgram() {
			par.endCalls("stands still")
		}
	}
}

// endCalls applies the rule to the functions that have lost their node. Without OnLate, the leash has ended the program already.
func (par *parent) endCalls(fate string) {
	par.mu.Lock()
	calls := slices.Collect(maps.Values(par.calls))
	par.mu.Unlock()
	for _, c := range calls {
		c.cancel(errNoNode)
	}
	grace, cancel := context.WithTimeout(context.Background(), par.Timing.Grace)
	defer cancel()
	for _, c := range calls {
		if par.rule.EndsProgram() || !async.Receive(grace, c.over) {
			par.rule.Enforce(c.name, fmt.Sprintf("the function %s still runs, and the process of its node %s", c.name, fate))
		}
		<-c.over
	}
}

func (par *parent) send(m toNode) {
	m.Level = lowestLevel(par.Log)
	par.sending.Lock()
	defer par.sending.Unlock()
	_ = json.NewEncoder(par.socket).Encode(m) // obey notices that the node is gone
}

// obey returns why the node has ended, or "" if it has died.
func (par *parent) obey(messages *json.Decoder) string {
	var view View
	for {
		var m toProgram
		if err := messages.Decode(&m); err != nil || m.Ended != "" {
			return m.Ended
		}
		par.silent.Store(0)
		if m.View != nil {
			view = *m.View
		}
		par.Show(view) // also if it is the same, because watchSilence may have withdrawn it
		switch {
		case m.Cancel != nil:
			par.cancel(m.Cancel)
		case m.Late != nil:
			par.rule.Enforce(m.Late.Name, m.Late.Why)
		case m.Begin != nil && par.begin(*m.Begin) != nil:
			return ""
		}
	}
}

func (par *parent) begin(b beginning) error {
	par.mu.Lock()
	defer par.mu.Unlock()
	if par.rule.EndsProgram() {
		if err := par.leash.tighten(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	c := ownCall{name: string(b.Start.App), cancel: cancel, over: make(chan struct{})}
	par.calls[b.Call] = c
	par.logins.ForFunction(ctx, &b.Start, b.NATSURL)
	await := par.start(ctx, b.Start, par.rule)
	go func() {
		err := await()
		if context.Cause(ctx) == errNoNode { // the node has not asked for this end, and must not take it for a success
			err = errNoNode
		}
		cancel(nil)
		par.forget(b.Call)
		close(c.over)
		par.send(toNode{Returned: returnOf(b.Call, err)})
	}()
	return nil
}

func (par *parent) cancel(cause *cancelation) {
	par.mu.Lock()
	defer par.mu.Unlock()
	if c, runs := par.calls[cause.Call]; runs {
		c.cancel(cause)
	}
}

func (par *parent) forget(id callID) {
	par.mu.Lock()
	defer par.mu.Unlock()
	delete(par.calls, id)
	if len(par.calls) == 0 {
		par.leash.Disarm()
	}
}
