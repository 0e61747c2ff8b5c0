package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// parts are the parts of a running node.
type parts struct {
	node    *Node
	id      policy.Nonce // new at each start of the node
	dir     string       // the data directory
	guard   *guard
	server  *embedded.Server
	conn    *connections
	cookies *cookies
	bus     *bus.Bus
	store   *store
	agent   *agent.Agent
	apps    *apps
	logins  *appLogins // nil with an external NATS
	people  *people    // users with their own logins
	procs   *processes
	service *service.Service
	journal *agent.Journal
	state   stateFile
	machine machine.Config
	stops   []func() // called in reverse order
}

func (p *parts) open(ctx context.Context) error {
	n := p.node
	p.id, p.agent = n.id, n.agent
	dir, err := n.opts.openDataDir()
	if err != nil {
		return err
	}
	p.dir = dir
	lock, err := embedded.LockDir(dir) // keeps a second node out of the data directory
	if err != nil {
		return err
	}
	p.stops = append(p.stops, func() { _ = lock.Close() })
	if err := killLeftovers(dir, n.opts.Name, n.log); err != nil {
		return err
	}
	if p.apps, err = openApps(&n.opts, dir, n.log); err != nil {
		return err
	}
	p.stops = append(p.stops, p.apps.close)
	if err := n.awaitAddresses(ctx); err != nil {
		return err
	}
	if err := p.openHTTP(); err != nil {
		return err
	}
	state := openState(dir, n.opts.Name)
	memory, err := state.Load()
	if err != nil {
		return err
	}
	if n.plan.voter {
		n.reporter.measureDisk(dir)
	}
	if p.people, err = openPeople(dir, n.log, n.servers); err != nil {
		return err
	}
	if err := p.openServer(ctx); err != nil {
		return err
	}
	if err := p.connect(ctx, memory.Identity); err != nil {
		return err
	}
	if p.guard, err = startGuard(&n.opts, dir, p.id, n.plan.lease, p.conn.wardenLogin(), n.log); err != nil {
		return err
	}
	p.stops = append(p.stops, p.guard.close)
	if err := p.openProcesses(ctx); err != nil {
		return err
	}
	return p.openAgent(ctx, memory, state)
}

func (p *parts) openProcesses(ctx context.Context) error {
	n := p.node
	conn, err := p.conn.dialExtra(ctx, "messages")
	if err != nil {
		return err
	}
	o := proc.Options{
		Node: n.plan.self, RunID: proc.RunID(p.id), Hidden: n.opts.Hidden, Logger: n.log,
		TickTime: n.opts.Config.NetTicktime, Suspicion: n.plan.lease.Suspicion(), Names: globalNames{p.store.bucket},
	}
	builtIn := map[string]proc.Func{FunctionApps: appsFunction(n.Status), FunctionExec: execFunc(n.opts.Config.AllowExec, n.log)}
	p.procs, err = openProcesses(bus.NewMessenger(conn.NATS(), bus.Cluster(n.opts.Cluster), n.plan.self), o, builtIn, n.opts.Functions)
	if err == nil {
		p.stops = append(p.stops, p.procs.close)
	}
	return err
}

func (p *parts) close() {
	for i := len(p.stops) - 1; i >= 0; i-- {
		p.stops[i]()
	}
}

// openServer starts the NATS server if this node is a voter.
func (p *parts) openServer(ctx context.Context) error {
	n := p.node
	var err error
	if p.cookies, err = openCookies(&n.opts, p.dir, n.log); err != nil {
		return err
	}
	n.authority = p.cookies.authority
	if !n.plan.voter {
		return nil
	}
	opts := n.plan.server
	opts.Authority, opts.DataDir, opts.Logger = n.authority.Get(), filepath.Join(p.dir, "nats"), n.log
	opts.OnPeer, opts.OnRefusal = p.peerChanged, n.refused
	opts.Apps, opts.Revoked = n.knownApps, p.people.logins.RevokedKeys()
	p.server, err = embedded.Start(ctx, opts)
	p.people.server = p.server
	if errors.Is(err, embedded.ErrPortTaken) && n.nameTaken(ctx) {
		return fmt.Errorf("%w: %s (%w)", ErrNameTaken, n.plan.self, err)
	}
	if err != nil {
		return err
	}
	p.stops = append(p.stops, p.stopServer)
	return nil
}

// serverStop limits the graceful stop of the server, which first hands over its leadership.
const serverStop = 3 * time.Second

func (p *parts) stopServer() {
	ctx, cancel := context.WithTimeout(context.Background(), serverStop)
	defer cancel()
	if err := p.server.Shutdown(ctx); err != nil {
		p.node.log.Warn("stop server", "err", err)
	}
}

// peerChanged is called when the route to another voter opens or closes. If it closes, that voter
// has ended or is cut off.
func (p *parts) peerChanged(name string, up bool) {
	if !up && p.node.running() != nil {
		p.agent.Post(machine.Disconnected{Node: node.Name(name)})
		p.procs.Lost(node.Name(name))
	}
}

func (p *parts) openAgent(ctx context.Context, memory machine.Memory, state stateFile) error {
	n := p.node
	l := n.plan.lease
	n.log.Info("lease", "ttl", l.TTL, "renewal", l.Renew, "fence", l.Fence(), "kv_outage", l.KVOutage, "failover_at_most", l.FailoverMax())
	if tick := n.opts.Config.NetTicktime; tick > 0 {
		n.log.Info("net_ticktime counts for messages only. For apps the lease counts", "net_ticktime", tick, "silent_node_keeps_its_apps_for", l.TTL)
	}
	if !n.plan.external {
		p.logins = &appLogins{urls: p.appURLs(), authority: n.authority}
	}
	p.stops = append(p.stops, p.apps.prepare(p.guard, p.logins))
	j, err := agent.OpenJournal(p.dir)
	if err != nil {
		return err
	}
	p.stops = append(p.stops, j.Close)
	p.journal, p.state, p.machine = j, state, n.machineConfig(p, memory)
	stop, err := p.bus.SubscribeBeats(n.agent.Listener(p.heard))
	if err != nil {
		return err
	}
	p.stops = append(p.stops, stop)
	if stop, err = p.bus.SubscribeDeaths(func(c machine.Certified) { n.metrics.CountWardenProof(); n.agent.Post(c); p.procs.Lost(c.Node) }); err != nil {
		return err
	}
	p.stops = append(p.stops, stop)
	if stop, err = p.bus.AnswerPings(); err != nil {
		return err
	}
	p.stops = append(p.stops, stop)
	return p.serve(ctx)
}

// addressEvery is the pause between two checks for an address.
const addressEvery = 500 * time.Millisecond

// awaitAddresses waits until this machine has the addresses that the node listens on. After a
// reboot, the network may come up later than the node.
func (n *Node) awaitAddresses(ctx context.Context) error {
	listen := []string{n.opts.HTTP}
	if n.plan.voter {
		listen = append(listen, n.plan.server.ClientListen, n.plan.server.ClusterListen)
	}
	for _, addr := range listen {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			continue // no address, or a wrong one: listening reports the mistake later
		}
		for said := false; missing(host); said = true {
			if !said {
				n.log.Warn("this machine does not have its address yet: the node waits", "address", host, "hint", "does the address belong to another machine? Then correct the configuration")
			}
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(addressEvery):
			}
		}
	}
	return nil
}

func missing(host string) bool {
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
}

// startUnknown starts the apps of Options.Start that are neither configured nor written in Go. They
// may have been loaded at run time.
func (p *parts) startUnknown(ctx context.Context) {
	n := p.node
	unknown := slices.DeleteFunc(slices.Clone(n.opts.Start), func(s StartRequest) bool {
		_, configured := n.opts.Config.App(s.App)
		return configured || n.opts.Apps[string(s.App)] != nil
	})
	if len(unknown) == 0 || !p.awaitSession(ctx) {
		return
	}
	var starting sync.WaitGroup
	for _, s := range unknown {
		starting.Go(func() {
			if err := n.StartApp(ctx, s.App, s.Type); err != nil && ctx.Err() == nil {
				n.Note(audit.Event{Type: audit.AppStartFailed, App: s.App, Node: n.plan.self, Detail: err.Error()})
			}
		})
	}
	starting.Wait()
}

// awaitSession waits until the node has a session. It returns false if ctx ends first.
func (p *parts) awaitSession(ctx context.Context) bool {
	for {
		changed := p.agent.Changed()
		if p.agent.Status().Session != "" {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}

// knownApps returns the apps of the configuration. Once the node is connected, it adds the apps
// that other nodes have.
func (n *Node) knownApps() []string {
	var names []string
	for _, a := range n.opts.Config.Apps {
		names = append(names, string(a.Name))
	}
	for _, a := range n.View().Apps {
		names = append(names, string(a.Name))
	}
	return names
}

// appURLs returns the NATS servers for apps, this node's own first. That server ends with the node.
// If an app is still alive then, another server can tell it that it must stop.
func (p *parts) appURLs() []string {
	urls := p.node.plan.clientURLs
	if p.server != nil {
		urls = slices.Insert(slices.Clone(urls[1:]), 0, p.server.ClientURL())
	}
	return urls
}

func (p *parts) openHTTP() error {
	n := p.node
	if n.opts.HTTP == "" {
		return nil
	}
	l, err := net.Listen("tcp", n.opts.HTTP)
	if err != nil {
		return fmt.Errorf("%w: %w", errHTTP, err)
	}
	n.log.Info("http", "address", l.Addr().String())
	p.stops = append(p.stops, web.Serve(l, n.metrics, n.reporter, n.log))
	return nil
}

func (p *parts) connect(ctx context.Context, remembered policy.Identity) error {
	n := p.node
	login := n.plan.login.At(n.plan.clientURLs...).WithCookie(n.authority, cred.Cluster)
	if p.server != nil {
		login.InProcess = p.server.Access(cred.Cluster).InProcess
	}
	var err error
	if p.conn, err = connect(ctx, login, n.opts.Name, n.log, p.endIfNoSession); err != nil {
		return err
	}
	p.stops = append(p.stops, p.conn.Close)
	n.url = p.conn.NATS().ConnectedUrl()
	if p.server != nil {
		n.url = p.server.ClientURL()
	}
	p.bus = bus.New(p.conn.Conn, bus.Cluster(n.opts.Cluster), n.plan.self, p.id)
	p.store = &store{
		nc: p.conn.NATS(), log: n.log, opts: p.storeOptions(remembered),
		fatal: func(err error) { n.end(n.exitFor(err)) }, loaded: p.people.wake,
	}
	p.people.bucket = p.store.bucket
	return nil
}

// endIfNoSession ends a node that can never get a session. A node with a session continues as long
// as its lease.
func (p *parts) endIfNoSession(e Exit) {
	if p.node.View().Session == "" {
		p.node.end(e)
	}
}

func (n *Node) servers() access.Servers {
	return access.Servers{External: n.plan.external, Cookies: n.authority.Get().Fingerprints()}
}
