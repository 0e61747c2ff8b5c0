package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/internal/host/private"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/manager/internal/app/apps"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// LoadConfig reads configuration files, as Erlang terms or YAML. If several files set the same key,
// the last one wins. The error lists every mistake on its own line, with file, line and column.
func LoadConfig(files ...string) (*Config, error) {
	return config.LoadWithZones(ReadConfigFile, time.LoadLocation, files, nil)
}

// ParseConfig is like LoadConfig for a text that the program has, for example from go:embed. The text can't include files.
func ParseConfig(text []byte) (*Config, error) {
	const name = "(configuration)"
	read := func(path string) ([]byte, error) {
		if path != name {
			return nil, fs.ErrNotExist
		}
		return text, nil
	}
	return config.LoadWithZones(read, time.LoadLocation, []string{name}, nil)
}

// ReadConfigFile reads a file for config.Load. It stops one byte after the largest size that
// config.Load accepts, so that a huge file or an endless device does no harm.
func ReadConfigFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, config.SizeMax+1))
}

// LoadCookie reads a cookie file. If the file is missing, LoadCookie creates it.
func LoadCookie(path string) (Cookie, error) { return cred.LoadCookie(path, false) }

// Options describe a node. Name, Config and Cookie are required. The zero value of every other
// field is its default.
type Options struct {
	Name    string  // name@host
	Cluster string  // default: DefaultCluster
	Config  *Config // as at the start; see Node.Reload
	// ReadConfig reads the node's files again, for "regent reload". The node also calls it about once a second, to show
	// in the status that the files have changed; every 10 s while Config.Files are on disk and untouched.
	// Calls may overlap. nil: only Node.Reload changes the configuration.
	ReadConfig func() (*Config, error)
	Cookie     Cookie
	Also       Cookie // a second cookie that the node accepts while the cookie is being replaced
	// Cookies returns the cookies that are in the cookie files now. The node calls it when the
	// running cluster changes its cookie (Node.ChangeCookies). nil: Cookie and Also.
	Cookies func() ([]Cookie, error)
	Hidden  bool // the node never runs distributed apps, and no other node waits for it (erl -hidden)

	// SecretFiles names the files with the node's cookies and keys. The node refuses to copy an app's data
	// that contains one of them (the key copy_every).
	SecretFiles []string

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

	// NATS names an external NATS and the login for it. Without a login, the node uses a key that is
	// derived from the cookie. If NATS is zero, the key nats counts. Without both, the voters run NATS servers inside.
	NATS Access
	// NATSFor replaces NATS in a program that merges its own flags with the key nats. The node calls it at its
	// start, and for each file of "regent apply". If the result has no server, the voters run NATS servers inside.
	NATSFor func(*Config) (Access, error)

	DataDir       string // default: DefaultDataDir
	Listen        string // address for clients; default: the node's client address in the port map
	ClusterListen string // address for routes between voters; default: the node's cluster address in the port map
	NewCluster    bool   // promises that no other node runs, so the node need not wait for old instances

	// HTTP is the address, HOST:PORT, for the page in the browser, /metrics, /active/APP, /healthz and /readyz. Empty: no HTTP.
	HTTP string
	// HTTPExposure adds TLS and further host names. Without them, only this machine can use the page.
	HTTPExposure web.Exposure

	// Start lists the apps that the node starts as soon as it is up.
	Start []StartRequest

	// Warden says whether the node has a warden: a second process that kills the apps of a node
	// that was killed or hangs. Default: WardenAuto. Linux only; the program must call Main.
	Warden WardenMode

	// Shared says that this process runs other things beside this node, as tests do. The node then
	// has no warden, and the kernel does not kill the process if the node hangs past its deadline.
	Shared bool

	Version string
	Logger  *slog.Logger // nil: slog.Default(). If it blocks, the node runs on, and may drop lines
	// Output is called with every line that an app's process prints. Calls for different apps may
	// overlap. If Output is too slow, it misses lines. nil: the lines go to the log.
	Output func(Line)
	// Abort ends the program. The node calls it when an app in Go does not return after it was killed.
	// nil: the node reports the app and calls os.Exit(1). After a stop timeout, it first tries to stop its other apps.
	Abort func(reason string)
}

// WardenMode says whether a node needs its warden.
type WardenMode string

// Warden modes.
const (
	WardenAuto    WardenMode = "auto"    // start a warden; if none answers within one renewal period, start apps anyway
	WardenOff     WardenMode = "off"     // start no warden; the kernel still kills a node that hangs
	WardenRequire WardenMode = "require" // apps don't start without a warden
)

// StartRequest is an app to start. See StartApp.
type StartRequest struct {
	App  policy.App
	Type RestartType // empty: the type in the app's configuration
}

// Line is one line of an app's output. Its fields are Time, App, Node, Epoch, Stream and Text.
type Line = policy.Line

// ErrOptions is wrapped by errors about Options. ErrConfig is wrapped by errors about this node's
// configuration. The caller has to correct both.
var (
	ErrOptions = errors.New("invalid node options") // the options are wrong
	ErrConfig  = apps.ErrConfig                     // the configuration is wrong
)

// DefaultCluster is the cluster name if Options.Cluster is empty.
const DefaultCluster = "default"

// DefaultDataDir returns $XDG_STATE_HOME/regent/NODE.
func DefaultDataDir(n node.Name) (string, error) {
	base := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(base) { // the XDG specification says: ignore relative paths
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("no data directory: %w. Name a directory with --data DIR", err)
		}
		base = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(base, "regent", string(n)), nil
}

// complete sets all defaults and checks the options.
func (o *Options) complete() (err error) {
	o.Cluster = cmp.Or(o.Cluster, DefaultCluster)
	o.Warden = cmp.Or(o.Warden, WardenAuto)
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
	if o.Config.Watchdog != "" && (o.Warden == WardenOff || o.Shared || runtime.GOOS != "linux") {
		return errors.New("a watchdog needs Linux and a warden. Remove the key watchdog, or don't use --warden off")
	}
	if o.DataDir == "" {
		o.DataDir, err = DefaultDataDir(node.Name(o.Name))
	}
	o.DataDir = private.InVolume(o.DataDir)
	if o.NATS.Server != "" && err == nil {
		o.NATS, err = o.NATS.Checked()
	}
	return cmp.Or(o.Check(), err)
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

// Check checks the names, the addresses and the warden's mode. New calls it after it has set the
// defaults. The errors name the flags of "regent node".
func (o *Options) Check() error {
	for _, a := range []struct{ flag, addr string }{{"--listen", o.Listen}, {"--cluster-listen", o.ClusterListen}, {"--http", o.HTTP}} {
		if _, _, err := net.SplitHostPort(a.addr); a.addr != "" && err != nil {
			return fmt.Errorf("%s %q: expected HOST:PORT", a.flag, a.addr)
		}
	}
	if !slices.Contains([]WardenMode{WardenAuto, WardenOff, WardenRequire}, o.Warden) {
		return fmt.Errorf("--warden: unknown mode %q: expected auto, off or require", o.Warden)
	}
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
	_, badName := node.Parse(o.Name)
	_, badCluster := bus.ParseCluster(o.Cluster)
	if o.HTTP == "" && (o.HTTPExposure.Cert != "" || len(o.HTTPExposure.Hosts) > 0) {
		return errors.New("--http-cert and --http-host need --http HOST:PORT")
	}
	return cmp.Or(badName, badCluster, o.HTTPExposure.Check())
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

// OnAllInterfaces returns addr on all interfaces. It uses IPv6 only if other nodes reach this host by
// IPv6, because systems without IPv6 can't listen on "::".
func OnAllInterfaces(addr string) string { return roster.OnAllInterfaces(addr) }

// ResolveHost returns the address of a host, so that two names of one machine count as one machine.
func ResolveHost(host string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), roster.FirstBootMax)
	defer cancel()
	addrs, err := resolve.Host(ctx, host)
	if err != nil {
		return "", fmt.Errorf("%w. Give the host's address with --host %s=ADDRESS, in REGENT_HOSTS, or under the configuration key hosts", err, host)
	}
	return slices.Min(addrs), nil
}
