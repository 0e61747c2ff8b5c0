package warden

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
)

// ErrNone means that a warden is required and there is none.
var ErrNone = errors.New("no warden")

// mainCalled is set by Main. Without Main, a child would become another node instead of a warden.
var mainCalled atomic.Bool

// Options configure a Client.
type Options struct {
	Node     Node
	Groups   *samehost.Groups
	Renew    time.Duration // how long a warden may be silent, and how long apps wait for a new one
	Late     time.Duration // how late a timer may fire
	Required bool          // no app starts without a warden
	Log      *slog.Logger
	Fails    func(bool) // learns that the wardens keep ending, and that one runs steadily again; may be nil
}

// Client runs in the node. It keeps a warden running, and tells the warden the process groups and the
// deadline. All methods except Add, Remove and ThawAt accept a nil Client.
type Client struct {
	opts     Options
	watchdog *feeder       // nil: none
	wake     chan struct{} // there is something to send
	closing  chan struct{}
	ended    <-chan struct{} // closed when the last warden is gone

	mu        sync.Mutex
	live      map[samehost.Group]func() // the function tells Add that a warden knows the group
	paused    map[cgroup.Dir]time.Duration
	deadline  time.Duration
	unsent    update
	downSince time.Time // zero while a warden is ready
}

// Start keeps a warden running until Close. It does not wait for the warden. If this program can't
// have a warden and none is required, Start returns nil.
func Start(o Options) (*Client, error) {
	if !mainCalled.Load() {
		err := fmt.Errorf("%w: Main was not called at the start of this program, or the system is not Linux", ErrNone)
		if o.Required {
			return nil, err
		}
		o.Log.Info(err.Error())
		return nil, nil
	}
	var err error
	var watchdog *feeder
	if o.Node.Watchdog != "" {
		device, err := openWatchdog(o)
		if err != nil {
			return nil, fmt.Errorf("watchdog %s: %w", o.Node.Watchdog, err)
		}
		watchdog = startFeeder(device)
		watchdog.feedUntil(0)
		o.Log.Info("the watchdog is on", "device", o.Node.Watchdog)
	}
	if o.Node.Cgroup, err = samehost.CreateCgroup(o.Node.Process); err != nil {
		o.Log.Info(withoutCgroup, "cause", err)
	}
	c := &Client{
		opts: o, watchdog: watchdog, live: map[samehost.Group]func(){}, downSince: time.Now(),
		paused: map[cgroup.Dir]time.Duration{}, wake: make(chan struct{}, 1), closing: make(chan struct{}),
	}
	c.ended = async.Go(c.keepRunning)
	return c, nil
}

const withoutCgroup = "processes that leave the app's process group keep running when the node dies"

// HasCgroup reports whether the warden can kill processes that leave their process group.
func (c *Client) HasCgroup() bool { return c != nil && c.opts.Node.Cgroup != "" }

// NewCgroup creates the cgroup for one instance, if the system allows that.
func (c *Client) NewCgroup() cgroup.Dir {
	if c == nil {
		return ""
	}
	dir, err := samehost.CreateInstanceCgroup(c.opts.Node.Cgroup)
	if err != nil {
		c.opts.Log.Warn(withoutCgroup, "err", err)
	}
	return dir
}

// Add writes a group to the groups file, and waits until the warden knows it. It stops waiting when
// there has been no warden for Options.Renew. That is an error only if a warden is required.
func (c *Client) Add(g samehost.Group) error {
	if err := c.opts.Groups.Add(g); err != nil {
		return err
	}
	known, wait := make(chan struct{}), c.opts.Renew
	c.change(func() {
		c.live[g] = sync.OnceFunc(func() { close(known) })
		c.unsent.Added = append(c.unsent.Added, g)
		if !c.downSince.IsZero() {
			wait -= time.Since(c.downSince)
		}
	})
	if !async.ReceiveWithin(context.Background(), known, wait) {
		if c.opts.Required {
			return fmt.Errorf("%w within %v, and one is required", ErrNone, c.opts.Renew)
		}
		c.opts.Log.Error("no warden: if the node dies, failover waits for the end of the lease", "app", string(g.App))
	}
	return nil
}

// Remove records that a group is gone. It first kills the processes that have left the group but are
// still in its cgroup.
func (c *Client) Remove(g samehost.Group) {
	warning := time.AfterFunc(time.Second, func() {
		c.opts.Log.Error("a process survives SIGKILL", "app", string(g.App), "cgroup", string(g.Cgroup))
	})
	for !g.Cgroup.Empty() {
		g.Cgroup.Kill()
		time.Sleep(time.Millisecond)
	}
	warning.Stop()
	g.Cgroup.Remove()
	c.opts.Groups.Remove(g)
	c.change(func() {
		delete(c.live, g)
		c.unsent.Gone = append(c.unsent.Gone, g)
	})
}

// ThawAt returns when the warden knows that it must thaw a cgroup from this samehost.Boottime on, until forget is called.
func (c *Client) ThawAt(ctx context.Context, dir cgroup.Dir, at time.Duration) (forget func(), _ error) {
	told := make(chan struct{})
	c.change(func() {
		c.paused[dir] = at
		c.unsent.told = append(c.unsent.told, told)
	})
	forget = func() { c.change(func() { delete(c.paused, dir) }) }
	if !async.Receive(ctx, told) {
		forget()
		return nil, errors.New("the warden of its node has not answered in time")
	}
	return forget, nil
}

// Arm sets the time by which the warden must have killed this process; 0 means never. Only one
// goroutine may call Arm. It never blocks.
func (c *Client) Arm(deadline time.Duration) {
	if c != nil && deadline != c.deadline {
		c.watchdog.feedUntil(deadline)
		c.change(func() { c.deadline = deadline })
	}
}

// Renew gives new credentials to the current warden and all later ones. It does not wait.
func (c *Client) Renew(credentials json.RawMessage) {
	if c != nil {
		c.change(func() { c.opts.Node.Credentials, c.unsent.Credentials = credentials, credentials })
	}
}

// Close tells the warden to end, and waits for its end. All apps must have ended.
func (c *Client) Close() {
	if c == nil {
		return
	}
	close(c.closing)
	c.change(func() { c.unsent.Bye = true })
	<-c.ended
	c.watchdog.close()
	c.opts.Node.Cgroup.Remove()
}

// change calls edit() under the lock, and triggers an update to the warden.
func (c *Client) change(edit func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	edit()
	async.Offer(c.wake, struct{}{})
}

func (c *Client) nextUpdate() update {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.unsent
	c.unsent = update{}
	u.Paused = maps.Clone(c.paused)
	if c.deadline != 0 {
		// The warden must act before the kernel kills the node. On a busy host the warden may be late
		// and must still kill the apps. So the kernel kills the warden only one lease later.
		u.KillNodeAt, u.KillWardenAt = c.deadline-c.opts.Late/2, c.deadline+c.opts.Node.TTL
	}
	return u
}

// keepRunning replaces each warden that ends or does not answer.
func (c *Client) keepRunning() {
	const pauseMin, pauseMax = 50 * time.Millisecond, 2 * time.Second
	var failures atomic.Int32 // in a row
	const failuresMax = 3
	for pause := pauseMin; ; pause = min(max(2*pause, pauseMin), pauseMax) {
		begin := time.Now()
		steady := time.AfterFunc(2*startMax, func() {
			if failures.Swap(0) >= failuresMax && c.opts.Fails != nil {
				c.opts.Fails(false)
			}
		})
		err := c.runWarden()
		steady.Stop()
		if async.Closed(c.closing) {
			return
		}
		c.change(func() { c.downSince = cmp.Or(c.downSince, time.Now()) })
		c.opts.Log.Error("the warden has ended: the node starts another one", "cause", err)
		if failures.Add(1) >= failuresMax && c.opts.Fails != nil {
			c.opts.Fails(true)
		}
		if time.Since(begin) > pauseMax {
			pause = 0
		}
		if async.ReceiveWithin(context.Background(), c.closing, pause) {
			return
		}
	}
}

// runWarden starts a warden and talks to it. When runWarden returns, that warden is gone.
func (c *Client) runWarden() error {
	var hello Node
	c.change(func() {
		hello = c.opts.Node
		c.unsent = update{Added: slices.Collect(maps.Keys(c.live)), Bye: c.unsent.Bye, told: c.unsent.told}
	})
	process, group, socket, err := startProcess(c.watchdog)
	if err != nil {
		return err
	}
	if err = c.opts.Groups.Add(group); err == nil {
		err = c.talk(socket, hello, process.Pid)
	}
	_ = process.Kill()
	_, _ = process.Wait()
	_ = socket.Close() // close only now, or the warden would mistake a closed socket for the node's death
	c.opts.Groups.Remove(group)
	return err
}

const (
	startMax    = 3 * time.Second       // a warden may need this long to start on a busy host
	answerGrace = 50 * time.Millisecond // the node itself may have been paused before it read the answer
)

// talk sends updates until the warden ends or is silent for too long. It sends each update without
// waiting for earlier answers: a slow warden must find the newest deadline in its socket, or it would
// kill a healthy node.
func (c *Client) talk(socket *os.File, hello Node, pid int) error {
	limit := startMax
	send := func(message any) error {
		_ = socket.SetWriteDeadline(time.Now().Add(limit))
		return json.NewEncoder(socket).Encode(message)
	}
	answers := make(chan struct{}, math.MaxInt32) // empty structs take no memory; so the warden's writes never block
	go func() {
		defer close(answers)
		for in := bufio.NewScanner(socket); in.Scan(); {
			answers <- struct{}{}
		}
	}()

	var unanswered []update
	var overdue, silent <-chan time.Time
	err := send(hello)
	for err == nil {
		select {
		case <-c.wake:
			u := c.nextUpdate()
			unanswered = append(unanswered, u)
			err = send(u)
		case _, open := <-answers:
			if !open {
				return errors.New("the warden has ended")
			}
			if len(unanswered) == 0 {
				return errors.New("the warden has sent an unexpected answer")
			}
			if first := c.answered(unanswered[0]); first {
				c.opts.Log.Info("the warden is ready", "pid", pid)
				limit = c.opts.Renew
			}
			unanswered, overdue, silent = unanswered[1:], nil, nil
		case <-overdue:
			silent = time.After(answerGrace)
		case <-silent:
			return errors.New("the warden does not answer")
		}
		if len(unanswered) > 0 && overdue == nil {
			overdue = time.After(limit)
		}
	}
	return err
}

// answered unblocks the calls of Add that wait for this update. It reports whether this was a warden's
// first answer.
func (c *Client) answered(u update) (first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range u.Added {
		if known := c.live[g]; known != nil {
			known()
		}
	}
	for _, told := range u.told {
		close(told)
	}
	first, c.downSince = !c.downSince.IsZero(), time.Time{}
	return first
}
