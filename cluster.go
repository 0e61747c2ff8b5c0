// Package regent runs each of your functions in exactly one of several processes of your program, the peers. If that peer dies, another
// takes over. The peers need no database and no file: they form a cluster among themselves.
//
//	c := regent.Cluster{Self: "a", Peers: []string{"a", "b", "c"}, Cookie: secret, Dir: dir}
//	c.Go("billing", func(ctx context.Context, s regent.Start) error { … })
//	err := c.Run(ctx)
//
// If you have a NATS with JetStream, set Conn instead. The processes then need no list and no disk, and may come and go:
//
//	c := regent.Cluster{Conn: nc, Self: podAddress}
//
// The import changes nothing, and the program stays one process, unless it calls [Main].
// A function that has not returned when the lease ends, ENDS THE PROGRAM: see [Cluster.OnLate].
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
	"github.com/regent/regent/manager/singleton/replica"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/applying/program"
)

// Main shortens a failover: to 6 s after a lost machine, and to under a second after a crash. Call it first in main.
//
// Run then starts the program's file again, as a child that keeps the lease. ALL PACKAGES ARE INITIALIZED AGAIN in that child:
// their variables and their init functions. So don't call Main if one of them opens a port or a database, or starts work.
// The child never returns from Main. As process 1 of a container, Main also starts the program again at once, and stays as a small parent.
//
// Main does nothing off Linux, and shortens nothing for a Cluster with Conn.
func Main() { peer.Main() }

// Cluster is this program's part in a cluster. Set the fields, add functions with Go and Cron, and call Run.
// Its methods may be called from any goroutine. After the first call, don't change or copy it.
type Cluster struct {
	// Self is this program's entry in Peers. With Conn it is any text of up to 255 bytes, such as the address at which
	// the other replicas reach this one. The default is then the host name.
	Self string

	// Conn is a connection to your own NATS with JetStream. It replaces Peers, Cookie and Dir. Each process that runs the program
	// is then a replica, and all that this package says of a peer holds for it. The functions spread over the replicas, and stay
	// where they are. Programs in one NATS account share the names of their functions.
	//
	// Connect with nats.MaxReconnects(-1) and nats.IgnoreAuthErrorAbort(), and close Conn only after Run has returned.
	// If its server stops answering, Run makes Conn reconnect.
	Conn *nats.Conn

	// Peers has the host names or IP addresses of all machines that run the program: one, or at least three. A function runs on
	// the first peer that is up. A peer may have a port, as in "10.0.0.1:5001" or "[::1]:5001"; the default is 4222.
	// Each peer also listens on its port plus 2000.
	Peers []string
	// Cookie is the secret that all peers share: 64 random hexadecimal digits, as from "openssl rand -hex 32".
	Cookie string
	// Dir keeps this peer's replica of the cluster's records. It must outlive the program. Default: below ~/.local/state/regent.
	Dir string

	// Lease is how long the other peers wait before they take the functions of a lost peer. It must be at least 3 s longer
	// than Grace. Default: 20 s, or 6 s after Main; a larger Grace adds to that. On Linux, a Lease below 10 s needs Main.
	// With Conn the default is 20 s, or 15 s more than Grace. A shorter Lease may not outlast an election of your NATS servers.
	Lease time.Duration
	// Grace is the least time that a function has to return when its peer can't renew the lease.
	// Default: 2 s, or down to 1 s if Lease has no room for that.
	Grace time.Duration

	// OnLate is called with the name of a function that has not returned when the lease or a planned stop ends.
	// If OnLate is nil, the program ends then, because nothing can stop a goroutine.
	//
	// With OnLate, regent never ends the program. YOU GIVE UP THAT ONLY ONE INSTANCE RUNS: a function that is late, or whose
	// program has stood still, works beside its successor. So let your database refuse its writes by Start.Epoch.
	// OnLate must return. This peer does not call the function again until the late call has returned.
	OnLate func(name string)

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
	stops <-chan struct{} // closed when the context of Run ends
	state atomic.Pointer[program.State]
	url   atomic.Pointer[string] // of the server that the node uses; nil or empty: it has none yet

	replica *replica.Replica // with Conn, it replaces state and url
}

// Start describes one call of a function. Most functions need only the first two fields.
type Start struct {
	Epoch uint64    // grows each time a peer gets the function, so a database can refuse an earlier owner
	Due   time.Time // the time for which a function of Cron runs

	App       manager.App       // the name of the function
	Node      manager.NodeName  // this peer, as the command regent names it
	StartType manager.StartType // why the function has come here
	From      manager.NodeName  // the previous owner in a failover or takeover
	NATS      *manager.NATS     // a login for an account that only this function uses; nil with Conn
}

// Go adds a function that runs all the time, on one peer. It must work until its context ends, and then return.
// If it returns earlier, even nil, or panics, it has crashed: the cluster calls it again, and tries the next peer if it keeps crashing.
//
// Call Go before Run. You may ignore the error, because Run returns it too.
func (c *Cluster) Go(name string, f func(ctx context.Context, s Start) error) error {
	return c.add(program.Function{Name: name}, f)
}

// Cron adds a function that one peer calls at the times of a crontab line, such as "30 2 * * *" or "@hourly". The times
// are in UTC, unless a zone stands first: "CRON_TZ=Europe/Berlin 30 2 * * *".
// No time runs twice. After an error or a panic, the status shows the failure, and the next time runs as usual.
// When Run stops, a call that is under way gets 10 s to finish before its context ends.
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
			c.log().Error(err.Error())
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
func (c *Cluster) Run(ctx context.Context) error {
	r := &running{stops: ctx.Done()}
	run, err := c.begin(r)
	if err != nil {
		return err
	}
	defer c.end()
	if err := run(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("regent: %w", err)
	}
	return nil
}

// begin checks the fields, and returns what Run must do.
func (c *Cluster) begin(r *running) (run func(context.Context) error, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.begun {
		return nil, errors.New("regent: Run was called before. Make a new Cluster")
	}
	c.begun = true
	prepare := c.asPeer
	if c.Conn != nil {
		prepare = c.asReplica
	}
	run, err := prepare(r)
	if err = errors.Join(err, errors.Join(c.mistakes...)); err != nil {
		c.endLocked()
		return nil, err
	}
	c.running.Store(r)
	return run, nil
}

func (c *Cluster) log() *slog.Logger { return cmp.Or(c.Logger, slog.Default()) }

func (c *Cluster) asPeer(r *running) (run func(context.Context) error, _ error) {
	peers, _, err := c.settings()
	if err != nil {
		return nil, err
	}
	timing, err := c.timingOf(peers)
	if err != nil {
		return nil, err
	}
	if _, noHome := unstable.DefaultDataDir(peers.Self.Node); noHome != nil && c.Dir == "" {
		return nil, errors.New("regent: Dir is empty, and this user has no home directory. Set Dir")
	}
	p := peer.Program{
		Settings: peer.Settings{Peers: peers, Cookie: c.Cookie, Dir: c.Dir, Timing: timing, Functions: c.functions},
		Code:     c.code, OnLate: c.OnLate, Log: c.log(),
		Show: func(v peer.View) {
			r.state.Store(&v.State)
			r.url.Store(&v.URL)
		},
	}
	return p.Run, nil
}

func (c *Cluster) timingOf(peers program.Peers) (program.Timing, error) {
	timing, err := program.NewTiming(c.Lease, c.Grace, peer.Place())
	if err != nil {
		return timing, fmt.Errorf("regent: %w", err)
	}
	const hint = "Call regent.Main() first in main, or remove Lease"
	canEndProgram := c.OnLate == nil && len(peers.All) > 1
	switch timing.FitIn(peer.Place(), canEndProgram) {
	case program.NeedsChild:
		return timing, fmt.Errorf("regent: a Lease of %v needs a child process that keeps it, or a busy moment would end this program. %s", timing.Lease, hint)
	case program.Tight:
		c.log().Warn(fmt.Sprintf("with a Lease of %v in one process, a pause or many busy goroutines can end this program", timing.Lease), "hint", hint)
	}
	return timing, nil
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
