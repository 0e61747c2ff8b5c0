package main

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

func newNode() *cobra.Command {
	var f nodeFlags
	cmd := &cobra.Command{
		Use:   "node (--sname | --name) NAME --config FILE",
		Short: "Run a node in the foreground until SIGTERM",
		Long: `Runs a node in the foreground. On SIGTERM or Ctrl-C, it stops its apps and ends. Other nodes
then start these apps after their Timeout.

Exit codes: 0 it was told to stop; 1 it failed; 2 wrong flags or configuration; 3 a node of
sync_nodes_mandatory did not come in time; 4 the other nodes have another cookie; 6 the other
nodes have other apps, lists or voters; 7 a running node has this name; 8 an app of the type
permanent ended, and the node with it.`,
		Example: `  regent node --sname node1@lxw --config node1.config --config apps.config --start myapp
  regent node --name db1@10.0.0.1 --config cluster.yaml --data /var/lib/regent --log-format json`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := f.options(cmd.OutOrStdout(), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return failed("node "+o.Name, runNode(cmd.Context(), *o))
		},
	}
	f.bind(cmd.Flags())
	return cmd
}

// nodeFlags are the flags of "regent node", before they are checked.
type nodeFlags struct {
	sname, name           string
	config                []string
	cluster               string
	cookieFile, alsoFile  string
	insecureCookie        bool
	hidden                bool
	data                  string
	listen, clusterListen string
	newCluster            bool
	hosts                 []string
	login                 loginFlags
	warden                string
	http                  string
	start                 []string
	logFormat, logLevel   string
}

func (f *nodeFlags) bind(fs *pflag.FlagSet) {
	fs.SortFlags = false
	fs.StringVar(&f.sname, "sname", "", "short node `NAME`[@host]; the host is this machine's")
	fs.StringVar(&f.name, "name", "", "long node `NAME`[@host.domain]")
	fs.StringArrayVar(&f.config, "config", nil, "configuration `FILE`, Erlang or YAML; repeatable, later ones win")
	fs.StringArrayVar(&f.start, "start", nil, "start `APP[:TYPE]` as soon as the node is up; repeatable")
	fs.StringVar(&f.cluster, "cluster", defaultCluster, "`NAME` of the cluster")
	cookieFileFlag(fs, &f.cookieFile)
	fs.StringVar(&f.alsoFile, "also-cookie-file", "", "`FILE` with a second cookie to accept while the cookie is replaced (default: the cookie file with .next added, if it exists)")
	fs.BoolVar(&f.insecureCookie, "insecure-cookie", false, "accept a cookie that is easy to guess")
	fs.BoolVar(&f.hidden, "hidden", false, "run no distributed app, and stay out of the list of nodes")
	fs.StringVar(&f.data, "data", "", "data `DIR` (default $XDG_STATE_HOME/regent/NODE)")
	fs.StringVar(&f.listen, "listen", "", "listen for clients at `HOST:PORT`")
	fs.StringVar(&f.clusterListen, "cluster-listen", "", "listen for the other nodes at `HOST:PORT`")
	fs.StringArrayVar(&f.hosts, "host", nil, "`NAME=ADDR`: the address of the host NAME; repeatable")
	fs.BoolVar(&f.newCluster, "new-cluster", false, "start at once with an empty data directory. Only safe while no other node of the cluster runs")
	fs.StringVar(&f.login.server, "server", "", "use the external NATS at `URL`, and run no server")
	fs.StringVar(&f.login.context, "context", "", "nats CLI context `NAME` of an external NATS")
	f.login.bind(fs, "(default: the cookie's key)")
	fs.StringVar(&f.warden, "warden", string(manager.WardenAuto), "`MODE` of the process that ends the apps of a killed node: auto, off or require")
	fs.StringVar(&f.http, "http", "", "serve /metrics, /healthz and /readyz at `HOST:PORT`")
	fs.StringVar(&f.logFormat, "log-format", "text", "`FORMAT` of the log: text or json")
	fs.StringVar(&f.logLevel, "log-level", "info", "log this `LEVEL` and above: debug, info, warn or error")
}

const defaultCluster = "default"

// options checks the flags. All errors are usage errors.
func (f *nodeFlags) options(out, errOut io.Writer) (*NodeOptions, error) {
	o := &NodeOptions{
		Options: manager.Options{
			Cluster: f.cluster, Hidden: f.hidden, DataDir: f.data, Listen: f.listen, ClusterListen: f.clusterListen,
			HTTP: f.http, NewCluster: f.newCluster, Version: thisVersion().Version, Output: outputTo(out),
		},
		configFiles: f.config, cookieSource: CookieSource{File: f.cookieFile, Insecure: f.insecureCookie}, alsoCookieFile: f.alsoFile,
	}
	setLog := func(o *NodeOptions) (err error) {
		o.Logger, err = f.logger(errOut)
		return err
	}
	for _, step := range []func(*NodeOptions) error{f.setName, f.checkCluster, f.setDataDir, f.checkAddresses, f.setHosts, f.setStart, f.setWarden, setLog, f.setServer} {
		if err := step(o); err != nil {
			return nil, usage("node", "%w", err)
		}
	}
	return o, nil
}

func (f *nodeFlags) setWarden(o *NodeOptions) error {
	modes := []manager.WardenMode{manager.WardenAuto, manager.WardenOff, manager.WardenRequire}
	if o.Warden = manager.WardenMode(f.warden); !slices.Contains(modes, o.Warden) {
		return fmt.Errorf("--warden: unknown mode %q: auto, off or require", f.warden)
	}
	return nil
}

func (f *nodeFlags) setName(o *NodeOptions) error {
	n, err := f.nodeName()
	o.Name = string(n)
	return err
}

func (f *nodeFlags) nodeName() (node.Name, error) {
	switch {
	case f.sname == "" && f.name == "":
		return "", fmt.Errorf("no name: give --sname NAME or --name NAME")
	case f.sname != "" && f.name != "":
		return "", fmt.Errorf("--sname and --name exclude each other: a cluster is all short names or all long ones")
	case f.sname != "":
		return shortName(f.sname, os.Hostname)
	}
	return longName(f.name, fullHostname)
}

// shortName adds the machine's host name up to the first dot, if s has no host.
func shortName(s string, hostname func() (string, error)) (node.Name, error) {
	if !strings.Contains(s, "@") {
		host, err := hostname()
		if err != nil {
			return "", fmt.Errorf("host of --sname %s: %w", s, err)
		}
		short, _, _ := strings.Cut(host, ".")
		s += "@" + short
	}
	n, err := node.Parse(s)
	if err == nil && n.Long() {
		return "", fmt.Errorf("%s is a long name: give it with --name, or a host without a dot with --sname", n)
	}
	return n, err
}

// longName adds the machine's full host name, if s has no host.
func longName(s string, hostname func() (string, error)) (node.Name, error) {
	if !strings.Contains(s, "@") {
		host, err := hostname()
		if err != nil {
			return "", fmt.Errorf("host of --name %s: %w", s, err)
		}
		s += "@" + host
	}
	n, err := node.Parse(s)
	if err == nil && !n.Long() {
		return "", fmt.Errorf("%s is a short name: give it with --sname, or a host with a dot with --name", n)
	}
	return n, err
}

// fullHostname asks DNS if the kernel knows only the short name.
func fullHostname() (string, error) {
	host, err := os.Hostname()
	if err != nil || strings.Contains(host, ".") {
		return host, err
	}
	full, err := net.LookupCNAME(host)
	if full = strings.TrimSuffix(full, "."); err == nil && strings.Contains(full, ".") {
		return full, nil
	}
	return "", fmt.Errorf("this machine has no full name (its name is %q): give NAME@HOST", host)
}

func (f *nodeFlags) checkCluster(*NodeOptions) error {
	_, err := bus.ParseCluster(f.cluster)
	return err
}

func (f *nodeFlags) setDataDir(o *NodeOptions) (err error) {
	if f.data == "" {
		o.DataDir, err = defaultDataDir(node.Name(o.Name))
	}
	return err
}

func (f *nodeFlags) checkAddresses(*NodeOptions) error {
	for _, a := range []struct{ flag, value string }{{"--listen", f.listen}, {"--cluster-listen", f.clusterListen}, {"--http", f.http}} {
		if a.value == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(a.value); err != nil {
			return fmt.Errorf("%s %q: expected HOST:PORT", a.flag, a.value)
		}
	}
	return nil
}

func (f *nodeFlags) setHosts(o *NodeOptions) (err error) {
	o.hosts, err = hostList(os.Getenv("REGENT_HOSTS"), f.hosts)
	return err
}

func (f *nodeFlags) setStart(o *NodeOptions) error {
	for _, s := range f.start {
		req, err := parseStart(s)
		if err != nil {
			return fmt.Errorf("--start: %w", err)
		}
		o.Start = append(o.Start, req)
	}
	return nil
}

// parseStart reads APP[:TYPE].
func parseStart(s string) (req manager.StartRequest, err error) {
	name, kind, typed := strings.Cut(s, ":")
	if req.App, err = policy.ParseApp(name); err != nil {
		return req, err
	}
	if typed {
		req.Type, err = policy.ParseRestartType(kind)
	}
	return req, err
}

func (f *nodeFlags) logger(w io.Writer) (*slog.Logger, error) {
	levels := map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}
	level, ok := levels[f.logLevel]
	options := &slog.HandlerOptions{Level: level}
	switch {
	case f.logFormat != "text" && f.logFormat != "json":
		return nil, fmt.Errorf("--log-format %q: expected text or json", f.logFormat)
	case !ok:
		return nil, fmt.Errorf("--log-level %q: expected debug, info, warn or error", f.logLevel)
	case f.logFormat == "json":
		return slog.New(slog.NewJSONHandler(w, options)), nil
	}
	return slog.New(slog.NewTextHandler(w, options)), nil
}

// NodeOptions are the options of a node from the command line. runNode adds what is in files: the
// configuration and the cookies.
type NodeOptions struct {
	manager.Options
	configFiles []string // later ones win
	params      []Param  // parameters from the command line of erl; they override the files
	hosts       []config.Host
	eval        []EvalCall

	cookieSource   CookieSource
	alsoCookieFile string // file with a second cookie; "": default file
}

// loadConfig reads the configuration and checks that this node can use it. All errors are usage errors,
// with positions in the files.
func (o *NodeOptions) loadConfig() (*config.Config, error) {
	c, err := loadConfig(o.configFiles, o.params)
	if err != nil {
		return nil, &ExitError{Code: exitUsage, What: "configuration", Err: err}
	}
	c.OverrideHosts(o.hosts...)
	if err := c.CheckNode(node.Name(o.Name), o.Hidden); err != nil {
		return nil, &ExitError{Code: exitUsage, What: "configuration", Err: err}
	}
	return c, nil
}

// defaultDataDir is $XDG_STATE_HOME/regent/NODE.
func defaultDataDir(n node.Name) (string, error) {
	base := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(base) { // the XDG specification says: ignore relative paths
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("data directory: %w", err)
		}
		base = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(base, "regent", string(n)), nil
}

// parseHost reads NAME=ADDR, from --host or REGENT_HOSTS.
func parseHost(s string) (config.Host, error) {
	name, addr, ok := strings.Cut(strings.TrimSpace(s), "=")
	if !ok || name == "" || addr == "" {
		return config.Host{}, fmt.Errorf("invalid host %q: expected NAME=ADDR", s)
	}
	return config.Host{Name: name, Addr: addr}, nil
}

// hostList joins the hosts from REGENT_HOSTS (NAME=ADDR,…) and --host. The flags come last, so they
// win.
func hostList(env string, flags []string) ([]config.Host, error) {
	var hosts []config.Host
	for part := range strings.SplitSeq(env, ",") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		h, err := parseHost(part)
		if err != nil {
			return nil, fmt.Errorf("REGENT_HOSTS: %w", err)
		}
		hosts = append(hosts, h)
	}
	for _, f := range flags {
		h, err := parseHost(f)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}

func (f *nodeFlags) setServer(o *NodeOptions) (err error) {
	o.NATS, err = f.login.forNode()
	return err
}
