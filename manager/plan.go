package manager

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// plan is what this node derives from its options and configuration.
type plan struct {
	self       node.Name
	lease      policy.Lease
	voters     []node.Name
	voter      bool
	server     embedded.Options // only for a voter; authority and directory come later
	clientURLs []string         // of all voters, this node's own first
	external   bool
	login      Access      // without the cookie
	firstBoot  []node.Name // if all of these are up and none remembers a bucket, the cluster starts for the first time
	digest     string
}

func (o *Options) plan() (plan, error) {
	var p plan
	var err error
	if p.self, err = node.Parse(o.Name); err != nil {
		return p, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if _, err := bus.ParseCluster(o.Cluster); err != nil {
		return p, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if o.Config == nil {
		return p, fmt.Errorf("%w: no configuration", ErrOptions)
	}
	for name := range o.Apps {
		if _, err := policy.ParseApp(name); err != nil {
			return p, fmt.Errorf("%w: %w", ErrOptions, err)
		}
	}
	p.external = o.NATS.Server != ""
	p.login.Embedded = !p.external
	if err := o.Config.CheckNode(p.self, o.Hidden); err != nil {
		return p, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if p.lease, err = o.Config.Timing(p.external); err != nil {
		return p, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if p.external {
		if err := p.planExternal(o); err != nil {
			return p, fmt.Errorf("%w: %w", ErrOptions, err)
		}
	} else if err := p.planVoters(o); err != nil {
		return p, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	p.digest = o.Config.Digest(o.Cluster, p.voters)
	return p, CheckSpecs(o.Config.Specs)
}

// planExternal plans a node on an external NATS. No node is a voter there, so any node may remember
// the bucket.
func (p *plan) planExternal(o *Options) error {
	var err error
	p.login, err = o.NATS.Checked()
	p.clientURLs, p.firstBoot = p.login.URLs(), o.Config.Nodes()
	return err
}

// planVoters plans a node of a cluster whose voters run the NATS servers.
func (p *plan) planVoters(o *Options) error {
	var err error
	if p.voters, err = o.Config.Voters(p.self); err != nil {
		return err
	}
	p.voter, p.firstBoot = slices.Contains(p.voters, p.self), p.voters
	addresses, err := o.Config.PortMap(p.self, resolveHost)
	if err != nil {
		return err
	}
	for _, a := range addresses {
		if !slices.Contains(p.voters, a.Node) {
			continue
		}
		p.server.Voters = append(p.server.Voters, embedded.Peer{Name: string(a.Node), ClusterAddr: a.Cluster})
		addr := "tls://" + a.Client
		if a.Node != p.self {
			p.clientURLs = append(p.clientURLs, addr)
			continue
		}
		p.clientURLs = slices.Insert(p.clientURLs, 0, addr)
		p.planServer(o, a)
	}
	if len(p.clientURLs) == 0 {
		return fmt.Errorf("no node of the configuration runs a server: name nodes in distributed, or voters in servers")
	}
	return nil
}

// planServer chooses where this node's server listens: on the address that the configuration has
// for the node, else on all interfaces.
func (p *plan) planServer(o *Options, a config.Address) {
	s := &p.server
	s.Name, s.Lease = string(p.self), p.lease.TTL
	s.ClientListen, s.ClusterListen = a.Client, a.Cluster
	s.ClientAdvertise, s.ClusterAdvertise = a.Client, a.Cluster
	client, cluster := o.hasAddresses(p.self)
	if !client {
		s.ClientListen = anyHost(a.Client)
	}
	if !cluster {
		s.ClusterListen = anyHost(a.Cluster)
	}
	if o.Listen != "" {
		s.ClientListen = o.Listen
	}
	if o.ClusterListen != "" {
		s.ClusterListen = o.ClusterListen
	}
	s.Hosts = []string{p.self.Host()}
	for _, addr := range []string{a.Client, a.Cluster} {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			s.Hosts = append(s.Hosts, host)
		}
	}
}

// hasAddresses says which of the node's two addresses are in the configuration. The others come from its
// host name.
func (o *Options) hasAddresses(n node.Name) (client, cluster bool) {
	host := slices.ContainsFunc(o.Config.Hosts, func(h config.Host) bool { return h.Name == n.Host() })
	client, cluster = host, host
	for _, a := range o.Config.Addresses {
		if a.Node == n {
			client, cluster = client || a.Client != "", cluster || a.Cluster != ""
		}
	}
	return client, cluster
}

// anyHost returns addr on all interfaces. It uses IPv6 only if other nodes reach this host by IPv6,
// because systems without IPv6 can't listen on "::".
func anyHost(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ip, err := resolveHost(host); err == nil && strings.Contains(ip, ":") {
		return net.JoinHostPort("::", port)
	}
	return net.JoinHostPort("0.0.0.0", port)
}

const resolveMax = 5 * time.Second

// resolveHost returns the address of a host, so that two names of one machine count as one machine.
func resolveHost(host string) (string, error) {
	if net.ParseIP(host) != nil {
		return host, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), resolveMax)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return "", fmt.Errorf("%w (name its address with hosts, --host %s=ADDRESS or REGENT_HOSTS)", err, host)
	}
	return slices.Min(addrs), nil
}

func (n *Node) machineConfig(p *parts, memory machine.Memory) machine.Config {
	c := n.opts.Config
	mc := machine.Config{
		Self: n.plan.self, Hidden: n.opts.Hidden, Agent: p.id, PID: os.Getpid(), UID: os.Getuid(),
		Groups: p.guard.groups.Path(), Lease: n.plan.lease, Cluster: n.opts.Cluster, Digest: n.plan.digest, Specification: n.specification(),
		Sync: machine.Sync{
			Mandatory: c.Sync.Mandatory, Optional: c.Sync.Optional, Timeout: c.Sync.Timeout, Defined: c.Sync.Defined,
		},
		FirstBoot: n.plan.firstBoot, NewCluster: n.opts.NewCluster, Memory: memory,
		Version: n.opts.Version, Since: time.Now().UnixMilli(),
	}
	for i := range c.Apps {
		mc.Apps = append(mc.Apps, n.appConfig(&c.Apps[i]))
	}
	p.apps.markBroken(mc.Apps)
	for _, name := range n.unconfiguredApps() {
		mc.Apps = append(mc.Apps, n.appConfig(&config.App{Name: name, Local: true, Type: policy.Temporary}))
	}
	slices.SortFunc(mc.Apps, func(a, b machine.AppConfig) int { return strings.Compare(string(a.App), string(b.App)) })
	n.identify(&mc)
	return mc
}

// identify adds what other processes on this host need to prove that this one has ended. If the
// system does not show it, other nodes wait until the lease has ended.
func (n *Node) identify(mc *machine.Config) {
	host, err := samehost.Host()
	if err == nil {
		var self samehost.Process
		self, err = samehost.Self()
		mc.Host, mc.Started = host, self.StartTime
	}
	if err != nil {
		mc.Host = policy.Host{}
		n.log.Info("this system does not show which processes have ended: failover waits for the end of the lease", "cause", err)
	}
}

// unconfiguredApps returns the apps in Go that the configuration does not mention. They count as loaded
// local apps (B-26).
func (n *Node) unconfiguredApps() []policy.App {
	var out []policy.App
	for name := range n.opts.Apps {
		if _, mentioned := n.opts.Config.App(policy.App(name)); !mentioned {
			out = append(out, policy.App(name))
		}
	}
	return out
}

func (n *Node) appConfig(a *config.App) machine.AppConfig {
	spec, _ := n.opts.Config.Spec(a.Name)
	ac := machine.AppConfig{
		App: a.Name, Spec: spec, Type: a.Type, Defined: len(a.Command) > 0 || n.opts.Apps[string(a.Name)] != nil,
		Restart: machine.Restart{Max: a.Restart.Max, Within: a.Restart.Within, Backoff: a.Restart.Backoff},
	}
	for _, perm := range n.opts.Config.Permissions {
		if perm.App == a.Name && !perm.Permitted {
			ac.Denied = true
		}
	}
	for _, s := range n.opts.Start {
		if s.App == a.Name {
			ac.Start = true
			if s.Type != "" {
				ac.Type = s.Type
			}
		}
	}
	return ac
}
