package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/internal/host/spool"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

func newNode() *cobra.Command {
	var f nodeFlags
	cmd := &cobra.Command{
		Use:   "node (--sname | --name) NAME --config FILE",
		Short: "Run a node in the foreground, as the service does",
		Long: `Runs a node in the foreground. On SIGTERM or Ctrl-C, the node stops its apps and exits. Other
nodes then start these apps after their failover timeout. On SIGHUP, the node reads its
configuration files again, like "regent reload --yes".

Exit codes:
  0  the node was told to stop
  1  the node failed
  2  a flag or the configuration is wrong
  3  a mandatory node did not start in time (sync.mandatory)
  4  the other nodes have a different cookie
  6  the other nodes have different apps or lists of nodes; only with Erlang's rules
  7  another running node has the same name
  8  a permanent app ended`,
		Example: `  regent node --sname regent@a --config cluster.yaml --start myapp
  regent node --name regent@10.0.0.1 --config cluster.yaml --data /var/lib/regent --log-format json`,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.bind(cmd.Flags())
	return cmd
}

// nodeFlags are the flags of "regent node" and "regent erl". Most flags set a field of Options.
// The other fields hold what must be parsed or read from files first.
type nodeFlags struct {
	manager.Options
	sname, name          string
	config, hosts, start []string
	logFormat, logLevel  string
	login                loginFlags
	cookie               cookieSource
	alsoFile, cookieFile string

	// Only "regent erl" sets these.
	params []config.Param // these parameters override the configuration files
	eval   []evalCall
}

// bindConfig adds the flags that are shared with "regent doctor".
func (f *nodeFlags) bindConfig(fs *pflag.FlagSet) {
	fs.SortFlags = false
	fs.StringVar(&f.sname, "sname", "", "short node `NAME`[@host]; the default host is this machine")
	fs.StringVar(&f.name, "name", "", "long node `NAME`[@host.domain]")
	fs.StringArrayVar(&f.config, "config", nil, "configuration `FILE`, Erlang or YAML; repeatable, later ones win")
	fs.StringVar(&f.DataDir, "data", "", "data `DIR` (default $XDG_STATE_HOME/regent/NODE)")
	fs.StringArrayVar(&f.hosts, "host", nil, "set the address of a host, as `NAME=ADDR`; repeatable")
}

func (f *nodeFlags) bind(fs *pflag.FlagSet) {
	f.bindConfig(fs)
	fs.StringArrayVar(&f.start, "start", nil, "start `APP[:TYPE]` as soon as the node is up; repeatable")
	fs.StringVar(&f.Cluster, "cluster", defaultCluster, "`NAME` of the cluster")
	cookieFileFlag(fs, &f.cookie.File)
	fs.StringVar(&f.alsoFile, "also-cookie-file", "", "`FILE` with a second cookie to accept while the cookie is replaced (default: the cookie file with .next added, if it exists)")
	fs.BoolVar(&f.cookie.Insecure, "insecure-cookie", false, "accept a cookie that is easy to guess")
	fs.BoolVar(&f.Hidden, "hidden", false, "run no distributed app, and don't appear in \"regent nodes\"")
	fs.StringVar(&f.Listen, "listen", "", "listen for clients at `HOST:PORT`")
	fs.StringVar(&f.ClusterListen, "cluster-listen", "", "listen for the other nodes at `HOST:PORT`")
	fs.BoolVar(&f.NewCluster, "new-cluster", false, "skip the wait that an empty data directory causes; only safe while no other node of the cluster runs")
	fs.StringVar(&f.login.server, "server", "", "use the external NATS at `URL` instead of the built-in server")
	fs.StringVar(&f.login.context, "context", "", "use the external NATS from the nats CLI context `NAME`")
	f.login.bind(fs, "(default: the cookie's key)")
	fs.StringVar((*string)(&f.Warden), "warden", string(unstable.WardenAuto), "`MODE` of the warden, which kills the apps of a dead node: auto, off or require")
	fs.StringVar(&f.HTTP, "http", "", "serve the page in the browser, /metrics, /active/APP, /healthz and /readyz at `HOST:PORT`")
	exposureFlags(fs, &f.HTTPExposure)
	fs.StringVar(&f.logFormat, "log-format", "text", "`FORMAT` of the log: text or json")
	fs.StringVar(&f.logLevel, "log-level", "info", "log this `LEVEL` and above: debug, info, warn or error")
}

const defaultCluster = unstable.DefaultCluster

// parse checks the flags and completes the Options, except for the configuration, NATS and the cookies.
func (f *nodeFlags) parse(stdout io.Writer, stderr *spool.Writer) error {
	name, err := f.nodeName()
	if err != nil {
		return err
	}
	f.Name, f.Version, f.Output = string(name), thisVersion().Version, appOutputPrinter(stdout, f.logFormat)
	for _, s := range f.start {
		var r manager.StartRequest
		app, restartType, hasType := strings.Cut(s, ":")
		if r.App, err = policy.ParseApp(app); err == nil && hasType {
			r.Type, err = policy.ParseRestartType(restartType)
		}
		if err != nil {
			return fmt.Errorf("--start: %w", err)
		}
		f.Start = append(f.Start, r)
	}
	if f.Logger, err = f.logger(stderr); err != nil {
		return err
	}
	return f.Check()
}

// loadConfig sets f.Config. If the node has a name, the configuration must allow that name.
func (f *nodeFlags) loadConfig(ctx context.Context, hosts map[string]string) (err error) {
	if f.Config, err = loadFiles(ctx, f.config, f.params...); err != nil {
		return err
	}
	f.Config.OverrideHosts(hosts)
	if f.Name == "" {
		return nil
	}
	return f.Config.CheckNode(node.Name(f.Name), f.Hidden)
}

// run runs a node in the foreground. It returns nil if the node was told to stop.
func (f *nodeFlags) run(cmd *cobra.Command) error {
	ctx := cmd.Context()
	hangups, stopCatching := catchHangups()
	defer stopCatching()
	if err := f.parse(cmd.OutOrStdout(), outliveOutput(cmd)); err != nil {
		return usage("node", "%w", err)
	}
	hosts, err := hostList(os.Getenv("REGENT_HOSTS"), f.hosts)
	if err != nil {
		return usage("node", "%w", err)
	}
	if err := f.loadConfig(ctx, hosts); errors.Is(err, errInterrupted) {
		return nil
	} else if err != nil {
		return &remote.Error{Code: exitUsage, What: "configuration", Err: err}
	}
	flags := f.login
	f.NATSFor = func(c *config.Config) (manager.Access, error) { return new(flags.withFile(c.NATS)).forNode() }
	f.login = flags.withFile(f.Config.NATS)
	if f.NATS, err = f.login.forNode(); err != nil {
		return usage("node", "%w", err)
	}
	newCookie := f.cookie.missingFile()
	f.cookieFile = f.cookie.absolutePath() // forNode unsets the cookie's variables
	f.SecretFiles = []string{f.cookieFile, f.alsoFile, f.NATS.Creds, f.NATS.NKey, f.NATS.Key, f.HTTPExposure.Key}
	if err := f.cookie.forNode(&f.Options, f.alsoFile); err != nil {
		return err
	}
	if newCookie != "" {
		f.Logger.Info("made a new cookie, because there was none. All nodes of a cluster need the same cookie", "file", newCookie)
	}
	if flaw := f.Cookie.Flaw(); flaw != "" { // only --insecure-cookie lets such a cookie pass
		f.Logger.Warn("the cookie has "+flaw+", which counts as a part of it", "hint", "all nodes need exactly the same cookie. Compare with: regent cookie show")
	}
	for _, w := range f.Config.WarningsAndRefusals() {
		args := []any{"at", w.Position.String(), "warning", w.Message}
		if w.Hint != "" {
			args = append(args, "hint", w.Hint)
		}
		f.Logger.Warn("configuration", args...)
	}
	if pid := f.nodeFile().Twin(); pid != 0 && f.NATS.Server == "" { // with other ports in its files, the node would never meet its twin
		return &remote.Error{Code: manager.ExitDuplicate, What: "node " + f.Name, Err: fmt.Errorf("%w: it is in use (by pid %d)", unstable.ErrNameTaken, pid), Hint: "a node with this name runs on this machine already"}
	}
	f.ReadConfig = f.rereader(hosts)
	n, err := manager.New(f.Options)
	if err != nil {
		return &remote.Error{Code: exitUsage, What: "node " + f.Name, Err: err}
	}
	manager.Protect()
	var background sync.WaitGroup
	defer background.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	background.Go(func() { f.announce(ctx, n) })
	background.Go(func() { f.reloadOnHangup(ctx, n, hangups) })
	background.Go(func() { saveCPU(ctx, samehost.CPUTime, samehost.RelaxTimers, async.Rush, async.Alert) })
	defer time.AfterFunc(3*time.Second, samehost.Shrink).Stop() // by then the node has usually booted
	untilExit, exited := context.WithCancel(context.Background())
	defer exited()
	background.Go(func() {
		defer extendStop(untilExit, func() bool { return len(n.Unstable().View().Instances) > 0 && !n.Unstable().Hangs() })
		if err := notifySystemd(ctx, n.Unstable(), func(ctx context.Context) string { return describeNode(ctx, n) }); err != nil {
			f.Logger.Warn("can't report to systemd", "err", err)
		}
	})
	if exit := n.Run(ctx); exit.Code != exitOK {
		if newCookie != "" && (exit.Code == exitRefused || exit.Code == exitBarrier) && !f.NATS.HasLogin() {
			made := "this node made a new cookie just now, because there was none. If other nodes have a cookie, replace " + newCookie + " with their file"
			if exit.Code == exitBarrier && exit.Hint != "" {
				made = exit.Hint + ". Also, " + made
			}
			exit.Hint = made
		}
		return &remote.Error{Code: exit.Code, What: "node " + f.Name, Err: errors.New(exit.Reason), Hint: exit.Hint}
	}
	return nil
}

func (f *nodeFlags) nodeFile() nodefile.File {
	return nodefile.File{Node: node.Name(f.Name), Cluster: f.Cluster, Cookie: f.cookieFile}
}

// announce writes the node file, so that client commands on this machine find the node. Then it
// runs the calls of -eval. It removes the file when ctx ends.
func (f *nodeFlags) announce(ctx context.Context, n *manager.Node) {
	if !async.Receive(ctx, n.Connected()) {
		return
	}
	file := f.nodeFile()
	if f.login.server == f.Config.NATS.Server { // the login of the file is not for a server of the flags
		file.NATS = f.Config.NATS
	}
	for _, name := range f.config {
		if path, err := filepath.Abs(name); err == nil {
			file.Config = append(file.Config, path)
		}
	}
	var writing sync.WaitGroup
	defer writing.Wait()
	written := make(chan struct{})
	writing.Go(func() { f.keepNodeFile(ctx, n, file, sync.OnceFunc(func() { close(written) })) })
	<-written
	runEval(ctx, n.Unstable(), f.eval, func(c evalCall, err error) {
		f.Logger.Error("an expression of -eval has failed", "expression", c.Text, "err", err)
		n.Unstable().Note(audit.Event{Type: audit.AppStartFailed, App: c.App, Node: n.Name(), Detail: c.Text + ": " + err.Error()})
	})
}

// keepNodeFile writes the node file again whenever the node has another server.
func (f *nodeFlags) keepNodeFile(ctx context.Context, n *manager.Node, file nodefile.File, written func()) {
	remove := func() {}
	defer func() { remove() }()
	for running := true; running; running = bus.SleepToBeat(ctx, 250*time.Millisecond) {
		if url := n.Unstable().URL(); url != file.URL && url != "" {
			file.URL = url
			if removeNew, err := nodefile.Publish(file); err != nil {
				f.Logger.Warn("can't write the node file: commands on this machine need --server", "err", err)
			} else {
				remove()
				remove = removeNew
			}
		}
		written()
	}
}

func (f *nodeFlags) nodeName() (node.Name, error) {
	switch {
	case f.sname == "" && f.name == "":
		return "", errors.New("no name: give --sname NAME or --name NAME")
	case f.sname != "" && f.name != "":
		return "", errors.New("--sname and --name exclude each other: the names in a cluster must be all short or all long")
	case f.sname != "":
		return completeName(f.sname, false, os.Hostname)
	}
	return completeName(f.name, true, fullHostname)
}

// completeName adds the machine's host name if s has no host, and checks that the name has the requested
// form, long or short.
func completeName(s string, long bool, hostname func() (string, error)) (node.Name, error) {
	if !strings.Contains(s, "@") {
		host, err := hostname()
		if err != nil {
			return "", fmt.Errorf("find the host of node %s: %w", s, err)
		}
		if !long {
			host, _, _ = strings.Cut(host, ".")
		}
		s += "@" + host
	}
	switch n, err := node.Parse(s); {
	case err != nil || n.Long() == long:
		return n, err
	case long:
		return "", fmt.Errorf("%s is a short name: give it with --sname. For --name, the host must contain a dot", n)
	default:
		return "", fmt.Errorf("%s is a long name: give it with --name. For --sname, the host must not contain a dot", n)
	}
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

func (f *nodeFlags) logger(w *spool.Writer) (*slog.Logger, error) {
	levels := map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}
	level, ok := levels[f.logLevel]
	options := &slog.HandlerOptions{Level: level}
	switch {
	case f.logFormat != "text" && f.logFormat != "json":
		return nil, fmt.Errorf("--log-format %q: expected text or json", f.logFormat)
	case !ok:
		return nil, fmt.Errorf("--log-level %q: expected debug, info, warn or error", f.logLevel)
	case f.logFormat == "json":
		return newLogger(w, journal.JSONHandler, options), nil
	}
	return newLogger(w, journal.TextHandler, options), nil
}

// hostList reads NAME=ADDR from REGENT_HOSTS and --host. The flags come last, so they win.
func hostList(env string, flags []string) (map[string]string, error) {
	hosts := map[string]string{}
	fromEnv := slices.DeleteFunc(strings.Split(env, ","), func(s string) bool { return strings.TrimSpace(s) == "" })
	for i, s := range append(fromEnv, flags...) {
		name, addr, _ := strings.Cut(strings.TrimSpace(s), "=")
		switch {
		case name != "" && addr != "":
			hosts[name] = addr
		case i < len(fromEnv):
			return nil, fmt.Errorf("REGENT_HOSTS: invalid host %q: expected NAME=ADDR", s)
		default:
			return nil, fmt.Errorf("invalid host %q: expected NAME=ADDR", s)
		}
	}
	return hosts, nil
}
