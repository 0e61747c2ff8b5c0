package manager

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/internal/host/private"
	"github.com/regent/regent/manager/internal/app/apps"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// LoadConfig reads configuration files, as Erlang terms or YAML. If several files set the same key,
// the last one wins. The error lists every mistake on its own line, with file, line and column.
func LoadConfig(files ...string) (*Config, error) {
	return config.LoadWithZones(unstable.ReadConfigFile, time.LoadLocation, files, nil)
}

// LoadCookie reads a cookie file. If the file is missing, LoadCookie creates it.
func LoadCookie(path string) (Cookie, error) { return cred.LoadCookie(path, false) }

// Options describe a node. Name, Config and Cookie are required. The zero value of every other
// field is its default.
type Options struct {
	Name   string  // name@host
	Config *Config // see LoadConfig
	Cookie Cookie  // see LoadCookie and NewCookie

	// Apps has the apps that are written in Go. The function makes a new Application for each
	// start. Every other app of the configuration needs a command.
	Apps map[string]func() Application

	// Grace is the least time that an app in Go has to return when the node has lost its lease. It is a part of the lease:
	// the default lease grows by Grace, and the key lease must have room for it. 0: what the lease can spare, from 50 ms on.
	Grace time.Duration

	// FollowDeployments lets the nodes apply their configurations themselves, so that a rolling deployment is enough to add,
	// change or remove an app. They undo what "regent config apply" changes. Set it on all nodes or on none.
	FollowDeployments bool

	// Functions are the functions that processes of all nodes may spawn and call on this node, by
	// name. See package proc.
	Functions map[string]proc.Func

	DataDir string // must survive restarts; default: $XDG_STATE_HOME/regent/NODE

	// Start lists the apps that the node starts as soon as it is up.
	Start []StartRequest

	// Shared says that this process runs other things beside this node, as tests do. The node then
	// has no warden, and the kernel does not kill the process if the node hangs past its deadline.
	Shared bool

	Logger *slog.Logger // nil: slog.Default(). If it blocks, the node runs on, and may drop lines

	unstable.Settings // not for users
}

// StartRequest is an app to start. See StartApp.
type StartRequest struct {
	App  policy.App
	Type RestartType // empty: the type in the app's configuration
}

// ErrOptions is wrapped by errors about Options. ErrConfig is wrapped by errors about this node's
// configuration. The caller has to correct both.
var (
	ErrOptions = errors.New("invalid node options") // the options are wrong
	ErrConfig  = apps.ErrConfig                     // the configuration is wrong
)

// complete sets all defaults and checks the options.
func (o *Options) complete() (err error) {
	o.Cluster = cmp.Or(o.Cluster, unstable.DefaultCluster)
	o.Warden = cmp.Or(o.Warden, unstable.WardenAuto)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Config == nil {
		return errors.New("no configuration")
	}
	if o.NATSFor != nil {
		o.NATS, err = o.NATSFor(o.Config)
	} else if o.NATS == (Access{}) && o.Config.NATS.Server != "" {
		o.NATS, err = accessOf(o.Config.NATS)
	}
	if err != nil {
		return err
	}
	if o.NATS.Server == "" && !o.Hidden {
		o.Config = o.Config.WithOwnJobs(node.Name(o.Name))
	}
	o.Config = apps.WithOneshots(o.Config, nil)
	if o.Config.Watchdog != "" && (o.Warden == unstable.WardenOff || o.Shared || runtime.GOOS != "linux") {
		return errors.New("a watchdog needs Linux and a warden. Remove the key watchdog, or don't use --warden off")
	}
	if err := o.check(); err != nil {
		return err
	}
	if o.DataDir == "" {
		if o.DataDir, err = unstable.DefaultDataDir(node.Name(o.Name)); err != nil {
			return err
		}
	}
	o.DataDir = private.InVolume(o.DataDir)
	if o.NATS.Server != "" {
		o.NATS, err = o.NATS.Checked()
	}
	return err
}

// accessOf returns the settings of the key "nats".
func accessOf(n config.NATS) (Access, error) {
	a := Access{Creds: n.Creds, NKey: n.NKey, CA: n.CA, Cert: n.Cert, Key: n.Key, TLSFirst: n.TLSFirst, InboxPrefix: n.InboxPrefix}
	a, err := a.WithDir()
	if a.Server, a.Embedded = n.Server, false; n.Domain != "" {
		a.JetStream = "$JS." + n.Domain + ".API"
	}
	return a, err
}

// check runs after the defaults are set.
func (o *Options) check() error {
	if o.Grace < 0 {
		return fmt.Errorf("the grace is negative: %v", o.Grace)
	}
	if o.FollowDeployments && o.Config != nil && o.Config.Rules == policy.ErlangRules {
		return errors.New("FollowDeployments needs rules: regent. Under Erlang's rules, a node with other lists exits")
	}
	for name := range o.Apps {
		if _, err := policy.ParseApp(name); err != nil {
			return err
		}
	}
	if _, err := node.Parse(o.Name); err != nil {
		return err
	}
	return o.Settings.Check()
}

func (o *Options) definitions() apps.Definitions {
	start := map[App]RestartType{}
	for _, s := range o.Start {
		start[s.App] = cmp.Or(s.Type, start[s.App])
	}
	return apps.Definitions{Config: o.Config, InGo: o.Apps, Start: start, SecretFiles: o.SecretFiles}
}

// warnIfNeverRuns warns if the node's name is probably a mistake.
func (o *Options) warnIfNeverRuns(log *slog.Logger) {
	self, what := node.Name(o.Name), "anything"
	for _, a := range o.definitions().All() {
		if _, distributed := o.Config.Spec(a.Name); !distributed {
			what = "anything but local apps"
		}
	}
	if !o.Hidden && o.Config.IsUnlisted(self) {
		log.Warn(fmt.Sprintf("%s is in the list of no app, so it will never run %s. %s", self, what, config.SuggestNode(self, o.Config.DistributedNodes())),
			"hint", "start the node with a name from the nodes of an app (NAME@HOST), or add this name there and run: regent apply FILE")
	}
}

// warnOfLocalApps names the apps in Go that are in no list. Each node that starts such an app runs its own copy.
func (o *Options) warnOfLocalApps(log *slog.Logger) {
	var listed []string // without code here, so perhaps misspelled
	for _, s := range o.Config.Specs {
		if a, _ := o.Config.App(s.App); o.Apps[string(s.App)] == nil && (a == nil || !a.Defined()) {
			listed = append(listed, string(s.App))
		}
	}
	for _, s := range o.Start {
		if _, distributed := o.Config.Spec(s.App); distributed || o.Apps[string(s.App)] == nil {
			continue
		}
		hint := fmt.Sprintf("for one instance in the cluster, add to the configuration: apps: {%s: {nodes: all}}", s.App)
		if similar := config.MostSimilar(string(s.App), listed); similar != "" {
			hint = fmt.Sprintf("the configuration lists %s, which this program lacks. Is that a misspelling of %s?", similar, s.App)
		}
		log.Warn(fmt.Sprintf("the app %s is in no list of nodes, so EVERY node that starts it runs its own instance", s.App), "hint", hint)
	}
}

// plan is what a node derives from its options and its configuration. It never changes.
type plan struct {
	external  bool             // the node uses an external NATS, and there are no voters
	guess     voters.Roster    // the voters if the cluster boots for the first time
	noVoters  error            // why the guess is empty; nil: the node waits for a running cluster
	addresses []config.Address // the port map
	lease     policy.Lease
	spec      *policy.SpecRecord
}

func newPlan(o *Options) (p plan, err error) {
	self, c := node.Name(o.Name), o.Config
	if err := c.CheckNode(self, o.Hidden); err != nil {
		return p, err
	}
	p.external = o.NATS.Server != ""
	if p.lease, err = c.Timing(p.external); err != nil {
		return p, err
	}
	if p.lease, err = o.withGrace(p.lease); err != nil {
		return p, err
	}
	if !p.external {
		err = p.guessVoters(o)
	}
	p.spec = &policy.SpecRecord{Node: self, Digest: policy.Digest(o.Cluster, p.guess.Voters, c.Specs), Voters: p.guess.Voters, Specs: c.Specs}
	if p.external {
		p.spec.Servers = c.Servers
	}
	return p, err
}

// withGrace reserves the time in which the apps end.
func (o *Options) withGrace(l policy.Lease) (policy.Lease, error) {
	count := o.Config.Commands() + len(o.Apps)
	if l.ShortIsDefault && (len(o.Apps) > 0 || o.Grace > 0) { // busy goroutines would delay the pulses, and nothing can freeze them
		l.Short = 0
		l.ShortIsDefault = false
	}
	if o.Grace == 0 {
		return l.WithApps(count), nil
	}
	if o.Config.Lease == 0 {
		l.TTL += o.Grace
	}
	l, err := l.WithGrace(o.Grace, count)
	if err != nil {
		return l, err
	}
	for name := range o.Apps {
		if o.Config.KillGrace(App(name), l) < o.Grace {
			return l, fmt.Errorf("%s can't have a grace, because its group has a cleanup or a mount. Remove Options.Grace, or the key with", name)
		}
	}
	return l, nil
}

func (p *plan) guessVoters(o *Options) (err error) {
	self, c, machines := node.Name(o.Name), o.Config, roster.Machines(o.Config, node.Name(o.Name), o.DataDir)
	if c.ClientOnly(self) {
		p.addresses = c.NamedAddresses()
		return nil
	}
	if p.addresses, err = c.PortMap(self, machines); err != nil {
		return err
	}
	first, err := c.Voters(self)
	var seats []voters.Seat
	for _, a := range p.addresses {
		if slices.Contains(first, a.Node) {
			seats = append(seats, voters.Seat(a))
		}
	}
	if p.guess = voters.Guess(seats); len(seats) == 0 {
		p.noVoters = fmt.Errorf("%w: %w", ErrConfig, cmp.Or(err, errors.New("no node of the configuration runs a server: name nodes in distributed, or voters in servers")))
	}
	return nil
}

// electionLease returns the part of the lease in which apps survive an election.
func (p *plan) electionLease() time.Duration {
	return p.lease.TTL - p.lease.Cleanup - p.lease.Reset - p.lease.Return
}
