package peer

// This file runs in the program. It starts the child, and calls and cancels the functions as the node says.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/applying/program"
)

const (
	aliveEvery = time.Second
	helloMax   = 30 * time.Second // the init function of another package may block in the child
	lastLogMax = 2 * time.Second  // the program's logger may block
	stopMargin = 30 * time.Second // a node that needs this much longer to stop than its functions hangs
)

// parent is the program's side of the child.
type parent struct {
	Program
	child  *os.Process
	socket *os.File
	leash  leash
	trail  *os.File
	inode  uint64           // of the trail
	ended  <-chan struct{}  // closed when the child is gone
	state  *os.ProcessState // valid after that; nil if the program reaps all its children itself
	logins *keys.AppLogins
	logged <-chan struct{} // closed after the child's last line

	sending sync.Mutex

	mu    sync.Mutex
	calls map[callID]context.CancelCauseFunc
}

func (p Program) runInChild(ctx context.Context) error {
	timing, err := program.NewTiming(p.Lease, p.Grace, program.InChild)
	if err != nil {
		return err
	}
	par, err := p.startChild()
	if err != nil {
		return fmt.Errorf("%w: %w", errNoChild, err)
	}
	messages := json.NewDecoder(par.socket)
	if err := par.awaitHello(ctx, messages); err != nil {
		return fmt.Errorf("%w: %w", errNoChild, err)
	}
	passOn(par.trail)
	par.send(toNode{Settings: &p.Settings, Trail: par.inode, Mark: markProgram()})
	stopSignals := async.Start(context.Background(), func(alive context.Context) {
		for async.Sleep(alive, aliveEvery) {
			par.send(toNode{})
		}
	})
	defer stopSignals()
	defer context.AfterFunc(ctx, func() {
		par.send(toNode{Stop: true})
		if !async.ReceiveWithin(context.Background(), par.ended, timing.StopTimeout()+stopMargin) {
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

// awaitHello ends the child if it returns an error.
func (par *parent) awaitHello(ctx context.Context, messages *json.Decoder) error {
	var hello toProgram
	err, inTime := async.Within(ctx, helloMax, func() error { return messages.Decode(&hello) })
	switch {
	case err != nil || !inTime:
		return fmt.Errorf("the child has ended early (%s). The init function of another package may fail when it runs twice, or the system may forbid ptrace", par.end())
	case hello.Ended != "":
		par.end()
		return errors.New(hello.Ended)
	}
	return nil
}

func (p Program) startChild() (*parent, error) {
	if err := errors.Join(firstprocess.Check(), firstprocess.CheckRepeatable()); err != nil {
		return nil, err
	}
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
	par := &parent{Program: p, logins: logins, calls: map[callID]context.CancelCauseFunc{}}
	par.logged = async.Go(func() {
		copyLog(p.Log, log)
		_ = log.Close()
	})
	var nodesEnd, nodesTrail *os.File
	if par.trail, par.inode, nodesTrail, err = newTrail(); err != nil {
		return nil, err
	}
	defer func() { _ = nodesTrail.Close() }()
	if par.leash, nodesEnd, err = newLeash(); err != nil {
		_ = par.trail.Close()
		return nil, err
	}
	defer func() { _ = nodesEnd.Close() }()

	files := []*os.File{null, null, null, nodesTrail, nodesLog, os.Stderr}
	par.child, _, par.socket, err = samehost.Reexec(childName, os.ProcAttr{Env: childEnv(), Files: files, Sys: &syscall.SysProcAttr{}})
	if err != nil {
		_ = par.trail.Close()
		par.leash.Close()
		return nil, err
	}
	par.ended = async.Go(par.awaitChild)
	allowHold(par.child.Pid)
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

// end makes sure that the child is gone, and says how it has ended. If a function still runs, the program ends here.
func (par *parent) end() string {
	_ = par.child.Kill()
	<-par.ended
	par.dieIfAnyRuns()
	_ = par.socket.Close() // not earlier: the node takes that for the end of all functions
	_ = par.trail.Close()
	par.leash.Close()
	async.ReceiveWithin(context.Background(), par.logged, lastLogMax)
	return par.state.String()
}

// dieIfAnyRuns does what the leash does, so that a fault of the leash can't leave a function without a node.
func (par *parent) dieIfAnyRuns() {
	par.mu.Lock()
	defer par.mu.Unlock()
	if len(par.calls) > 0 {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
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
	for {
		var m toProgram
		switch err := messages.Decode(&m); {
		case err != nil, m.Ended != "":
			return m.Ended
		case m.View != nil:
			par.Show(*m.View)
		case m.Cancel != nil:
			par.cancel(m.Cancel)
		case m.Begin != nil && par.begin(*m.Begin) != nil:
			return ""
		}
	}
}

func (par *parent) begin(b beginning) error {
	par.mu.Lock()
	defer par.mu.Unlock()
	if err := par.leash.tighten(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	par.calls[b.Call] = cancel
	par.logins.ForFunction(ctx, &b.Start, b.NATSURL)
	name := string(b.Start.App)
	result := run.Call("Run", par.Log.With("app", name), func() error { return par.Code[name](ctx, b.Start) })
	go func() {
		r := returned{Call: b.Call}
		if err := <-result; err != nil {
			r.Failed = true
			r.Error = err.Error()
		}
		cancel(nil)
		par.forget(b.Call)
		par.send(toNode{Returned: &r})
	}()
	return nil
}

func (par *parent) cancel(c *cancelation) {
	par.mu.Lock()
	defer par.mu.Unlock()
	if cancel := par.calls[c.Call]; cancel != nil {
		cancel(c)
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
