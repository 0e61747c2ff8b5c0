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
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/peer"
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
	// at least 3 s longer than Grace. Default: 4 s longer than Grace, so 6 s. Off Linux it is 20 s.
	Lease time.Duration
	// Grace is the least time that a function has to return when its context ends. Nothing can stop a
	// goroutine, so a function that is late can end the whole program. Default: 2 s, or down to 1 s if Lease has no room for that.
	Grace time.Duration

	// Logger gets the cluster's log. Default: slog.Default().
	Logger *slog.Logger

	mu        sync.Mutex
	functions []program.Function
	code      map[string]peer.Function
	mistakes  []error // of Go and Cron
	conns     []*nats.Conn
	begun     bool
	ended     bool
	running   atomic.Pointer[running]
}

// running is what Run has made.
type running struct {
	peers program.Peers
	view  atomic.Pointer[peer.View]
}

// Start describes one call of a function. Most functions need only the first two fields.
type Start struct {
	Epoch uint64    // grows each time a peer gets the function, so a database can refuse an earlier owner
	Due   time.Time // the time for which a function of Cron runs

	App       manager.App       // the name of the function
	Node      manager.NodeName  // this peer, as the command regent names it
	StartType manager.StartType // why the function has come here
	From      manager.NodeName  // the previous owner in a failover or takeover
	NATS      *manager.NATS     // a login for an account that only this function uses
}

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
	return c.add(program.NewJob(name, times), f)
}

func (c *Cluster) add(fn program.Function, f func(context.Context, Start) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := fn.Check(time.LoadLocation)
	switch {
	case c.begun:
		err = errors.New("it comes too late, and will not run. Call Go and Cron before Run")
	case f == nil:
		err = errors.New("it is nil")
	case c.code[fn.Name] != nil:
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
	if c.code == nil {
		c.code = map[string]peer.Function{}
	}
	c.functions = append(c.functions, fn)
	c.code[fn.Name] = checked(fn, f)
	return nil
}

func checked(fn program.Function, f func(context.Context, Start) error) peer.Function {
	return func(ctx context.Context, s manager.Start) error {
		if fn.IsJob == s.Due.IsZero() {
			return errors.New("one version of the program adds this function with Go, and another with Cron. Finish the deployment")
		}
		err := f(ctx, Start{Epoch: uint64(s.Epoch), Due: s.Due, App: s.App, Node: s.Node, StartType: s.StartType, From: s.From, NATS: s.NATS})
		if err == nil && !fn.IsJob && ctx.Err() == nil {
			return errors.New("the function has returned nil before its context has ended")
		}
		return err
	}
}

// Run takes part in the cluster until ctx ends. It then stops the functions, so that other peers take them at once, and
// returns nil. It returns an error if a setting is wrong or this peer can't go on, but not if other peers or the network fail.
// Call Run only once.
//
// On Linux, Run starts the program's file again, as a child that keeps the lease. The child never reaches main.
func (c *Cluster) Run(ctx context.Context) error {
	p, err := c.begin()
	if err != nil {
		return err
	}
	defer c.end()
	if err := p.Run(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("regent: %w", err)
	}
	return nil
}

func (c *Cluster) begin() (peer.Program, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.begun {
		return peer.Program{}, errors.New("regent: Run was called before. Make a new Cluster")
	}
	c.begun = true
	peers, err := c.check()
	if err != nil {
		c.endLocked()
		return peer.Program{}, err
	}
	r := &running{peers: peers}
	r.view.Store(&peer.View{})
	c.running.Store(r)
	return peer.Program{
		Settings: peer.Settings{Peers: peers, Cookie: c.Cookie, Dir: c.Dir, Lease: c.Lease, Grace: c.Grace, Functions: c.functions},
		Code:     c.code, Log: c.Logger, Show: func(v peer.View) { r.view.Store(&v) },
	}, nil
}

func (c *Cluster) check() (program.Peers, error) {
	peers, _, err := c.settings()
	if err != nil || len(c.mistakes) > 0 {
		return peers, errors.Join(err, errors.Join(c.mistakes...))
	}
	if _, err := program.NewTiming(c.Lease, c.Grace, program.InChild); err != nil {
		return peers, fmt.Errorf("regent: %w", err)
	}
	if _, noHome := unstable.DefaultDataDir(peers.Self.Node); noHome != nil && c.Dir == "" {
		return peers, errors.New("regent: Dir is empty, and this user has no home directory. Set Dir")
	}
	return peers, nil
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
	owner, runs := r.view.Load().Owners[name]
	if !runs {
		return ""
	}
	return r.peers.EntryOf(owner)
}
