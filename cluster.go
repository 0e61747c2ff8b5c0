// Package regent runs each of your functions in exactly one of several processes of your program, the peers. If that peer dies, another
// takes over. The peers need no database and no file: they form a cluster among themselves.
//
//	c := regent.Cluster{Self: "a", Peers: []string{"a", "b", "c"}, Cookie: secret, Dir: dir}
//	c.Go("billing", func(ctx context.Context, s regent.Start) error { … })
//	err := c.Run(ctx)
//
// To add or remove a function, deploy the new program on one peer after the other. docs/embed.md is the guide.
// Package manager has all further settings and calls.
//
// This package is meant for users.
package regent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/applying/program"
)

// Cluster is this program's part in a cluster. Set the fields, add functions with Go and Cron, and call Run.
// Its methods may be called from any goroutine. After the first call, don't change or copy it.
type Cluster struct {
	// Self is this program's entry in Peers.
	Self string
	// Peers has the host names or IP addresses of all machines that run the program: one, or at least three. A function runs on
	// the first peer that is up. A peer may have a port, as in "10.0.0.1:5001" or "[::1]:5001"; the default is 4222.
	// Each peer also listens on its port plus 2000.
	Peers []string
	// Cookie is the secret that all peers share: 64 random hexadecimal digits, as from "openssl rand -hex 32".
	Cookie string
	// Dir keeps this peer's replica of the cluster's records. It must outlive the program. Default: below ~/.local/state/regent.
	Dir string

	// Lease is how long the other peers wait before they take the functions of a lost peer. It must be
	// at least 3 s longer than Grace. Default: 18 s longer than Grace, so 20 s.
	Lease time.Duration
	// Grace is the least time that a function has to return when its context ends. Nothing can stop a
	// goroutine, so a function that is late ends the whole program. Default: 2 s.
	Grace time.Duration

	// Logger gets the cluster's log. Default: slog.Default().
	Logger *slog.Logger

	mu        sync.Mutex
	functions []program.Function
	apps      map[string]func() manager.Application
	mistakes  []error // of Go and Cron
	conns     []*nats.Conn
	begun     bool
	ended     bool
	running   atomic.Pointer[running]
}

// running is what Run has made.
type running struct {
	node  *manager.Node
	peers program.Peers
}

// Start describes one call of a function. Most functions need only these fields:
//
//	Epoch uint64    // grows each time a peer gets the function, so a database can refuse an earlier owner
//	Due   time.Time // the time for which a function of Cron runs
//
// [manager.Start] lists the others.
type Start = manager.Start

// Go adds a function that runs all the time, on one peer. It must work until its context ends, and then return.
// If it returns earlier, even nil, or panics, it has crashed: the cluster calls it again, and tries the next peer if it keeps crashing.
//
// Call Go before Run. You may ignore the error, because Run returns it too.
func (c *Cluster) Go(name string, f func(ctx context.Context, s Start) error) error {
	return c.add(program.Function{Name: name}, f)
}

// Cron adds a function that one peer calls at the times of a crontab line, such as "30 2 * * *" or "@hourly", in UTC.
// No time runs twice. After an error or a panic, the status shows the failure, and the next time runs as usual.
//
// Call Cron before Run. You may ignore the error, because Run returns it too.
func (c *Cluster) Cron(name, times string, f func(ctx context.Context, s Start) error) error {
	return c.add(program.Function{Name: name, IsJob: true, Cron: times}, f)
}

func (c *Cluster) add(fn program.Function, f func(context.Context, Start) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := fn.Check()
	switch {
	case c.begun:
		err = errors.New("it comes too late, and will not run. Call Go and Cron before Run")
	case f == nil:
		err = errors.New("it is nil")
	case c.apps[fn.Name] != nil:
		err = errors.New("another function has this name")
	}
	if err != nil {
		err = fmt.Errorf("regent: function %q: %w", fn.Name, err)
		c.mistakes = append(c.mistakes, err)
		if c.begun { // Run will not tell
			cmp.Or(c.Logger, slog.Default()).Error(err.Error())
		}
		return err
	}
	if c.apps == nil {
		c.apps = map[string]func() manager.Application{}
	}
	c.functions = append(c.functions, fn)
	c.apps[fn.Name] = func() manager.Application { return application(fn, f) }
	return nil
}

func application(fn program.Function, f func(context.Context, Start) error) manager.Application {
	return manager.Func(func(ctx context.Context, s Start) error {
		if fn.IsJob == s.Due.IsZero() {
			return errors.New("one version of the program adds this function with Go, and another with Cron. Finish the deployment")
		}
		err := f(ctx, s)
		if err == nil && !fn.IsJob && ctx.Err() == nil {
			return errors.New("the function has returned nil before its context has ended")
		}
		return err
	})
}

// Run takes part in the cluster until ctx ends. It then stops the functions, so that other peers take them at once, and
// returns nil. It returns an error if a setting is wrong or this peer can't go on, but not if other peers or the network fail.
// Call Run only once.
func (c *Cluster) Run(ctx context.Context) error {
	r, err := c.begin()
	if err != nil {
		return err
	}
	defer c.end()
	exit := r.node.Run(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return errors.New(strings.TrimSuffix("regent: "+exit.Reason+": "+program.Hint(exit.Hint), ": "))
}

func (c *Cluster) begin() (*running, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.begun {
		return nil, errors.New("regent: Run was called before. Make a new Cluster")
	}
	c.begun = true
	r, err := c.newNode()
	if err != nil {
		c.endLocked()
		return nil, err
	}
	c.running.Store(r)
	return r, nil
}

func (c *Cluster) newNode() (*running, error) {
	peers, cookie, err := c.settings()
	if err != nil || len(c.mistakes) > 0 {
		return nil, errors.Join(err, errors.Join(c.mistakes...))
	}
	timing, err := program.NewTiming(c.Lease, c.Grace)
	if err != nil {
		return nil, fmt.Errorf("regent: %w", err)
	}
	config, err := unstable.ParseConfig(program.Config(peers, timing, c.functions))
	if err != nil {
		return nil, fmt.Errorf("regent: %w", err)
	}
	if _, noHome := unstable.DefaultDataDir(peers.Self.Node); noHome != nil && c.Dir == "" {
		return nil, errors.New("regent: Dir is empty, and this user has no home directory. Set Dir")
	}
	o := manager.Options{
		Name: string(peers.Self.Node), Config: config, Cookie: cookie, DataDir: c.Dir, Logger: c.Logger,
		Apps: c.apps, Grace: timing.Grace, FollowDeployments: true,
		Settings: unstable.Settings{Warden: unstable.WardenOff},
	}
	for _, fn := range c.functions {
		o.Start = append(o.Start, manager.StartRequest{App: manager.App(fn.Name)})
	}
	node, err := manager.New(o)
	if err != nil {
		return nil, fmt.Errorf("regent: %w", err)
	}
	return &running{node: node, peers: peers}, nil
}

func (c *Cluster) settings() (program.Peers, manager.Cookie, error) {
	peers, err := program.ParsePeers(c.Self, c.Peers)
	if err != nil {
		return peers, manager.Cookie{}, fmt.Errorf("regent: %w", err)
	}
	cookie, err := manager.NewCookie(c.Cookie)
	if err != nil {
		return peers, cookie, fmt.Errorf("regent: Cookie must be 64 random hexadecimal digits, the same on all peers. To make one, run: openssl rand -hex 32 (%w)", err)
	}
	return peers, cookie, nil
}

// Owner returns the entry of Peers that runs a function, or that will make the next call of a function of Cron. It returns ""
// if this peer knows of none, as during a failover or after Run has returned. Owner only reads memory, so you can
// call it for each request.
//
// The answer can be out of date. Use it to route requests, and do exclusive work only inside the function.
func (c *Cluster) Owner(name string) string {
	r := c.running.Load()
	if r == nil {
		return ""
	}
	apps := r.node.Unstable().View().Apps
	for i := range apps {
		if a := &apps[i]; string(a.Name) == name && (a.State == manager.AppRunning || a.State == manager.AppStarting) {
			return r.peers.EntryOf(a.Node)
		}
	}
	return ""
}
