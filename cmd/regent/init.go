package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func newInit() *cobra.Command {
	var s setup
	return s.bindInstall(&cobra.Command{
		Use:   "init FILE",
		Short: "Make this the first machine of a new cluster",
		Long: `Checks FILE, installs it, and starts the service. Without systemd, it prints the line to run.
It overwrites nothing, so you can repeat it.

The command makes a cookie only if the machine has none. If you have put a cookie in place, the
command keeps it, and joins the machines that have the same cookie.

If FILE has the key "nats", the first run prints what the servers need. Add that, and run it again.`,
		Example: `  regent init cluster.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := runInterruptibly(cmd.Context(), func() ([]byte, error) { return unstable.ReadConfigFile(args[0]) })
			if err != nil {
				return usage("init", "%w", err)
			}
			return s.install(args[0], invitation{file: file})
		},
	})
}

func newJoin() *cobra.Command {
	var s setup
	return s.bindInstall(&cobra.Command{
		Use:   "join",
		Short: "Add this machine to a cluster, with the token of regent invite",
		Long: `Reads the token from standard input: a pipe or a paste. Then it installs the cookie and the file,
and starts the service, as "regent init" does.`,
		Example: `  regent join`,
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usage("join", "give the token on standard input: other users can see arguments").WithHint("run regent join, and paste the token. Delete it from your shell's history")
			}
			i, err := readToken(cmd)
			if err != nil {
				return err
			}
			return s.install("the token's file", i)
		},
	})
}

// setup is the place of a node on this machine.
type setup struct {
	target
	self                 node.Name
	config               *config.Config
	dir, file, env, data string // paths
	systemd              bool
	sudo, dirFlag        string // for the commands that the user should run
	state                string // of the cluster, as last seen
}

func (s *setup) bindDir(cmd *cobra.Command) *cobra.Command {
	s.command, s.cluster, cmd.PreRunE = cmd, defaultCluster, s.locate
	cmd.Flags().StringVar(&s.dir, "dir", "", "keep all files in `DIR`, and don't use systemd (default /etc/regent for root, else ~/.config/regent)")
	return cmd
}

func (s *setup) bindInstall(cmd *cobra.Command) *cobra.Command {
	cmd.PersistentPreRun = s.startWaiter
	cmd.Flags().StringVar((*string)(&s.self), "node", "", "this machine is `NODE` (default: the node in the file with this host name)")
	cmd.Flags().DurationVar(&s.timeout, "timeout", 2*time.Minute, "stop waiting for the cluster after `DUR`")
	return s.bindDir(cmd)
}

// locate sets the paths. Those of root are the same as in packaging/regent.service.
func (s *setup) locate(cmd *cobra.Command, _ []string) (err error) {
	_, notBooted := os.Stat("/run/systemd/system")
	unit, _ := systemctl(cmd.Context(), "--root=/", "is-enabled") // with --root, it needs neither D-Bus nor rights
	switch s.systemd = s.dir == "" && notBooted == nil && slices.Contains([]string{"enabled", "disabled", "linked", "masked"}, unit); {
	case s.dir != "":
		s.dir, err = filepath.Abs(s.dir)
		s.dirFlag = " --dir " + trouble.ShellWord(s.dir)
	case os.Getuid() == 0:
		s.dir, s.data, s.sudo = filepath.Dir(serviceCookie), "/var/lib/regent", "sudo "
	case s.systemd:
		return usage(title(cmd), "only root may use the files of the service").WithHint("run the command with sudo. For a node of your own, add --dir DIR")
	default:
		s.dir, err = os.UserHomeDir()
		s.dir = filepath.Join(s.dir, ".config", "regent")
	}
	in := func(name string) string { return filepath.Join(s.dir, name) }
	s.cookie.File, s.file, s.env, s.data = in("cookie"), in("cluster.yaml"), in("node.env"), cmp.Or(s.data, in("data"))
	return err
}

// load checks a file as "regent config check" does. If a cluster uses the file already, a refused app gets only a warning.
func (s *setup) load(name string, file []byte, inUse bool) (err error) {
	if s.config, err = config.LoadWithZones(func(path string) ([]byte, error) {
		if path != name {
			return nil, errors.New("a token has only one file. To merge the files, run: regent config show FILE")
		}
		return file, nil
	}, time.LoadLocation, []string{name}, nil); err != nil {
		return err
	}
	var c configCheck
	c.checkSingleFile(name, s.config)
	for _, r := range unstable.RefusedApps(s.config) {
		c.add(name, inUse, r.Diagnostic)
	}
	if fmt.Fprint(s.command.ErrOrStderr(), c.String()); c.errors > 0 {
		return usage(title(s.command), "errors found: %d", c.errors)
	} else if len(s.config.Nodes()) == 0 {
		return usage(title(s.command), "%s names no node", name).WithHint("name the machines, as in servers: [regent@a, regent@b, regent@c]")
	}
	return nil
}

// install checks everything before it writes anything. The invitation of "regent init" has no cookie.
func (s *setup) install(source string, i invitation) error {
	if err := s.load(source, i.file, i.cookie != nil); err != nil {
		return err
	}
	host, _ := os.Hostname()
	host, _, _ = strings.Cut(host, ".")
	own := slices.DeleteFunc(s.config.Nodes(), func(n node.Name) bool {
		return n != s.self && !strings.HasPrefix(n.Host()+".", cmp.Or(string(s.self), host)+".") // --node may name a host
	})
	if len(own) == 0 {
		return usage(title(s.command), "%s is in no list of %s, which names %s", cmp.Or(string(s.self), "the host name "+host), source, status.JoinFirst(s.config.Nodes(), 10, ", ")).
			WithHint("add this machine to the file. If it has another name there, add --node NODE")
	} else if s.self = own[0]; len(own) > 1 {
		return usage(title(s.command), "this machine has several nodes: %s", status.Join(own, ", ")).WithHint("choose one with --node NODE, and give each its own --dir")
	}
	name := []string{map[bool]string{false: "--sname", true: "--name"}[s.self.Long()], string(s.self)}
	files := map[string][]byte{s.file: i.file, s.cookie.File: i.cookie}
	if s.systemd && name[1] != "regent@"+host {
		files[s.env] = []byte("REGENT_FLAGS=" + strings.Join(name, " ") + "\n")
	}
	ctx, cancel := s.withTimeout()
	defer cancel()
	var waitsForServers bool
	err := s.keepNew(files)
	if s.loginFlags = s.withFile(s.config.NATS); err == nil && s.external() {
		waitsForServers, err = s.checkServers(ctx, i.cookie)
	} else if err == nil {
		err = s.checkVoters(ctx, i.cookie != nil, len(files) > 0)
	}
	if err != nil {
		return err
	}
	maps.DeleteFunc(files, func(_ string, text []byte) bool { return text == nil })
	for path, text := range files {
		err := os.MkdirAll(s.dir, 0o700)
		if err == nil {
			err = cred.WriteSecret(path, text)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
	}
	if _, err := s.cookie.Load(); err != nil { // for "regent init", this makes the cookie
		return err
	} else if waitsForServers {
		return s.askForAccounts(ctx, source)
	} else if _ = printf(s.command, "%s has the cookie and the configuration of %s\n", s.dir, s.self); s.systemd {
		return s.startService(ctx)
	} else if done, err := s.await(ctx, s.findOwnNode); done { // the user has started the node
		return err
	}
	program, _ := os.Executable()
	return printf(s.command, "The node does not run, and has no systemd service. Let a supervisor run and restart this line:\n  %s%s\nThen, for each machine that has not joined:\n  %s\nTo see the cluster, run:\n  %s\n",
		s.sudo, shellWords([]string{program, "node", name[0], name[1], "--config", s.file, "--cookie-file", s.cookie.File, "--data", s.data}), s.inviteLine("HOST"), s.line("status"))
}

// line returns a command for the user. Commands find only the cookie of the service by themselves.
func (s *setup) line(args ...string) string {
	if s.cookie.File != serviceCookie {
		args = append(args, "--cookie-file", s.cookie.File)
	}
	return s.sudo + "regent " + shellWords(args)
}

func (s *setup) inviteLine(host string) string {
	return fmt.Sprintf("%sregent invite%s | ssh %s %[1]sregent join%[2]s", s.sudo, s.dirFlag, host)
}

// isSample reports whether a file is the untouched packaging/cluster.yaml of any release. An upgrade keeps the old one.
func isSample(file []byte) bool {
	sum := fmt.Sprintf("%.8x", sha256.Sum256(file))
	return sum == "5db6ef26a545ba86" || sum == "011c2c40e5db1014" || sum == "1a2ab51da32eaf9e"
}

// keepNew drops the files that are installed already. It fails if the machine belongs to another cluster.
func (s *setup) keepNew(files map[string][]byte) error {
	belongs := func(path, has string) error {
		return failure(title(s.command), "this machine already belongs to a cluster: %s has %s. Nothing was changed", path, has).
			WithHint("to change settings, run: " + s.line("apply", "FILE") + ". To leave that cluster, see the end of docs/unattended.md")
	}
	for _, path := range []string{s.cookie.File, s.file, s.env} {
		old, err := os.ReadFile(path)
		switch text, wanted := files[path]; {
		case !wanted, errors.Is(err, os.ErrNotExist), err == nil && path == s.file && isSample(old):
		case err != nil:
			return err
		case text == nil, bytes.Equal(bytes.TrimSpace(old), bytes.TrimSpace(text)), path == s.env && bytes.Contains(old, []byte(s.self)):
			delete(files, path)
		case path == s.env:
			return failure(title(s.command), "%s does not name this node", path).WithHint("edit that file. It needs " + string(text))
		case s.cookie.missingFile() != "":
			return failure(title(s.command), "%s exists, and has other contents. Nothing was changed", path).WithHint("rename that file, and run this command again")
		default:
			return belongs(path, "other contents")
		}
	}
	if data, _ := filepath.Glob(filepath.Join(s.data, "*.json")); len(files) > 0 && len(data) > 0 {
		return belongs(s.data, "the data of a node")
	}
	return nil
}

const hintPorts = "check that the node runs there, and open its ports in the firewall. Then run this command again"

// checkVoters finds what would keep the node out of its cluster, or would make a second cluster.
func (s *setup) checkVoters(ctx context.Context, joins, isNew bool) error {
	voters, err := s.config.Voters(s.self)
	addresses, _ := s.config.PortMap(s.self, nil) // load has checked that
	host, _, _ := net.SplitHostPort(s.config.OwnAddress(s.self, addresses).Client)
	env, _ := os.ReadFile(s.env) // behind NAT, it has --listen
	what, isVoter, running, silent := title(s.command), slices.Contains(voters, s.self), []string{}, []string{}
	addresses = slices.DeleteFunc(addresses, func(a config.Address) bool { return !slices.Contains(voters, a.Node) })
	for i, check := range doctor.Ports(ctx, addresses, voters, s.self, !isNew) {
		if n := string(addresses[i].Node); check.Result == doctor.Failed {
			return failure(what, "%s. Does a node run here already?", check.Detail).WithHint(check.Hint)
		} else if n != string(s.self) && check.Result == doctor.OK {
			running = append(running, n)
		} else if n != string(s.self) {
			silent = append(silent, n+": "+check.Detail)
		}
	}
	switch {
	case err != nil || !isNew && (!joins || len(silent) == 0):
		return err
	case isNew && isVoter && s.systemd && net.ParseIP(host) != nil && !(peer{host: host}).isThisMachine() && !bytes.Contains(env, []byte("--listen")):
		return usage(what, "the file gives %s the address %s, which this machine does not have", s.self, host).WithHint("correct the file on all machines")
	case !joins && s.cookie.missingFile() == "": // a script has put the same cookie on all machines, and starts them in any order
	case !joins && !isVoter:
		return usage(what, "%s is no voter", s.self).WithHint("begin on the machine of " + status.Join(voters, " or ") + ", and let this one join")
	case !joins && len(running) > 0:
		return failure(what, "%s runs, so the cluster exists already", running[0]).WithHint("run there: " + s.inviteLine(s.self.Host()))
	case !joins || len(running) > 0:
	case len(silent) == 0:
		return usage(what, "%s is the only voter in the file, so it would start a second cluster", s.self).WithHint("name the present voters in servers, and make a new token")
	case s.systemd:
		return failure(what, "no other voter can be reached. %s", strings.Join(silent, "; ")).WithHint(hintPorts)
	default: // without systemd, the user may start all nodes later
		s.warn("no other voter can be reached. "+strings.Join(silent, "; "), "start these nodes too, and open their ports in the firewall")
	}
	return nil
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "systemctl", append(args, "regent")...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// startService starts the node, and waits until it has joined or needs other machines.
func (s *setup) startService(ctx context.Context) error {
	_ = printf(s.command, "starting the service, and waiting for the node\n")
	defer waitsFor(ctx, remote.Wait{Text: "the service to start"})()
	invocation := func() string { id, _ := systemctl(ctx, "show", "--value", "--property=InvocationID"); return id }
	said, failed := systemctl(ctx, "enable", "--now")
	run := invocation()
	if done, err := s.await(ctx, func() bool { return failed == nil && invocation() == run }); done {
		return err
	}
	_ = exec.CommandContext(ctx, "journalctl", "--sync").Run() // the node's last lines may still be on their way
	log, _ := exec.Command("journalctl", "--output=cat", "--lines=2", "_SYSTEMD_INVOCATION_ID="+run).Output()
	return failure(title(s.command), "the service has failed: %s", cmp.Or(string(log), said)).WithHint("systemd keeps starting it. See: sudo journalctl -u regent")
}

// findOwnNode reports whether the node runs. The command then uses its server, whatever else runs here or $NATS_URL says.
func (s *setup) findOwnNode() bool {
	cookie := s.cookie.absolutePath()
	files, _ := nodefile.Find(s.cluster, cookie)
	i := slices.IndexFunc(files, func(f nodefile.File) bool { return f.Cookie == cookie && (f.Node == s.self || s.systemd) })
	if i >= 0 {
		if s.self, s.cluster = files[i].Node, files[i].Cluster; !s.external() {
			s.server = files[i].URL
		}
	}
	return i >= 0
}

// await waits until the node has joined or needs other machines. It returns false if the node does not run.
func (s *setup) await(ctx context.Context, runs func() bool) (done bool, err error) {
	defer waitsFor(ctx, remote.Wait{Text: string(s.self) + " to join the cluster"})()
	for !done && runs() && bus.Sleep(ctx, retryPause) {
		if s.findOwnNode() {
			done, err = s.report(ctx)
		}
	}
	if !done && ctx.Err() != nil {
		_ = printf(s.command, "%s", s.state)
		return true, failure(title(s.command), "the node has not joined yet, and keeps trying: %w", context.Cause(ctx)).WithHint("read the node's log, and run: " + s.line("doctor"))
	}
	return done, err
}

// report prints the state of the cluster and the next commands, unless that state is about to change.
func (s *setup) report(ctx context.Context) (done bool, _ error) {
	wasQuiet := s.quiet
	s.quiet = true                                                                  // this is one of many tries, and checkServers has warned
	c, err := s.dial(context.WithValue(ctx, waiterKey{}, new(waiter)), forRequests) // its notice would advise --server
	s.quiet = wasQuiet
	if err != nil {
		return false, nil
	}
	defer c.close()
	waiterOf(ctx).connected(c)
	d, err := c.Service.Status(ctx, s.self)
	if err != nil {
		return false, nil
	}
	q, closed, next := d.Quorum, []string{}, []string{}
	d.Zone = time.Local
	s.state = "\n" + statusText(d, paletteFor(s.command.OutOrStdout()))
	done = hasJoined(d) || !q.OK && slices.Contains(q.Voters, d.Node) && len(q.Down()) > 0
	for _, a := range c.voterAddresses(ctx, q) {
		a, n := s.config.Override(a), d.FindNode(a.Node)
		if check := doctor.Ports(ctx, []config.Address{a}, q.Voters, "", true); len(check) == 0 || check[0].Result == doctor.OK {
			done = done && (slices.Contains(q.Up, a.Node) || n.Version != "" && !n.State.Alive()) // the ports of a frozen node answer too
		} else if slices.Contains(q.Up, a.Node) || doctor.Listens(ctx, a.Client) {
			closed = append(closed, fmt.Sprintf("%s runs, but %s", a.Node, check[0].Detail))
		} else if !q.OK {
			next = append(next, s.inviteLine(a.Node.Host()))
		}
	}
	for _, n := range d.WaitingFor {
		if q.OK && slices.Contains(s.config.Sync.Mandatory, n) && !slices.Contains(q.Up, n) {
			done, next = true, append(next, s.inviteLine(n.Host()))
		}
	}
	for _, n := range s.config.Nodes() {
		if s.external() && d.FindNode(n).Version == "" && !slices.Contains(next, s.inviteLine(n.Host())) {
			next = append(next, s.inviteLine(n.Host()))
		}
	}
	for _, a := range d.Apps {
		if q.OK && a.State == status.AppStopped && a.Order == nil {
			next = append(next, s.line("start", string(a.Name)))
		}
	}
	if done && len(closed) > 0 {
		return true, failure(title(s.command), "a port is closed: %s", strings.Join(closed, "; ")).WithHint(hintPorts)
	} else if done {
		err = printf(s.command, "%s\nNext, run:\n  %s\n", s.state, cmp.Or(strings.Join(next, "\n  "), s.line("doctor")))
	}
	return done, err
}

// hasJoined reports whether the cluster has accepted the node that made the document.
// A node is up before it has compared its files with the cluster's, and exits if they differ.
func hasJoined(d *status.Document) bool {
	n := d.FindNode(d.Node)
	return d.Quorum.OK && d.Quorum.Behind == "" && n.State == status.NodeUp && (n.Session != "" || n.Hidden) && len(d.Waiting) == 0
}
