package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/doctor"
	"github.com/regent/regent/cmd/regent/nodefile"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// doctorFlags say what to check.
type doctorFlags struct {
	target
	appContext  string
	config      []string
	sname, name string
	hosts       []string
	data        string
	json        bool
}

func newDoctor() *cobra.Command {
	var f doctorFlags
	cmd := &cobra.Command{
		Use:   "doctor [--config FILE --sname NAME]",
		Short: "Check this machine and the cluster, and say what to do",
		Long: `Checks the cookie, the clock, the data directory, and whether apps are killed when their node
dies. With --config, it checks the configuration, the lease and the ports. If a cluster runs, it
checks the quorum, the settings of the bucket and a write. On an external NATS, it asks for each
right that a node needs, without using it. With --app-context NAME, it checks that the app of
this context can't reach the nodes.

It ends with 0 if nothing failed, else with 1. Warnings are not failures.`,
		Example: `  regent doctor
  regent doctor --config cluster.yaml --sname node1
  regent doctor --server nats://nats.example:4222 --creds node.creds --json`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.bind(cmd)
	fs := cmd.Flags()
	fs.StringArrayVar(&f.config, "config", nil, "configuration `FILE` of the node; repeatable, later ones win")
	fs.StringVar(&f.sname, "sname", "", "short node `NAME`[@host] of the node")
	fs.StringVar(&f.name, "name", "", "long node `NAME`[@host.domain] of the node")
	fs.StringArrayVar(&f.hosts, "host", nil, "`NAME=ADDR`: where a node's host part is found; repeatable")
	fs.StringVar(&f.data, "data", "", "data `DIR` of the node (default $XDG_STATE_HOME/regent/NODE)")
	fs.StringVar(&f.appContext, "app-context", "", "nats CLI context `NAME` with the login of an app on an external NATS")
	fs.BoolVar(&f.json, "json", false, "print JSON")
	return cmd
}

func (f *doctorFlags) run(cmd *cobra.Command) error {
	self, err := f.self()
	if err != nil {
		return err
	}
	hosts, err := hostList(os.Getenv("REGENT_HOSTS"), f.hosts)
	if err != nil {
		return usage("doctor", "%w", err)
	}
	ctx := cmd.Context()
	checks := f.checkCookie()
	seen := f.lookAtCluster(ctx)
	checks = append(checks, doctor.Clock(seen.ahead, seen.clock)...)
	checks = append(checks, doctor.Warden())
	if self != "" || f.data != "" {
		checks = append(checks, f.dataDir(self))
	}
	checks = append(checks, f.configuration(ctx, self, hosts, seen.external)...)
	checks = append(checks, seen.checks...)
	if seen.external && seen.reached && f.who.Role == "" {
		checks = append(checks, f.permissions(ctx, self), f.accounts(ctx))
	}
	report := doctor.NewReport(checks)
	if f.json {
		err = printJSON(cmd.OutOrStdout(), report)
	} else {
		err = printChecks(cmd.OutOrStdout(), report)
	}
	if err == nil && !report.OK {
		err = &ExitError{Code: exitFailed, What: "doctor", Err: errors.New("something failed: see above")}
	}
	return err
}

func (f *doctorFlags) self() (node.Name, error) {
	if f.sname == "" && f.name == "" {
		return "", nil
	}
	n, err := (&nodeFlags{sname: f.sname, name: f.name}).nodeName()
	if err != nil {
		return "", usage("doctor", "%w", err)
	}
	return n, nil
}

func printChecks(w io.Writer, r doctor.Report) error {
	for _, c := range r.Checks {
		if _, err := fmt.Fprintf(w, "%-8s %s: %s\n", c.Result, c.Name, oneLine(c.Detail)); err != nil {
			return err
		}
		if c.Hint != "" {
			if _, err := fmt.Fprintf(w, "%-8s hint: %s\n", "", oneLine(c.Hint)); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkCookie checks the cookie file. It doesn't make one.
func (f *doctorFlags) checkCookie() []doctor.Check {
	const name = "cookie"
	c, err := f.cookie.LoadExisting()
	switch {
	case errors.Is(err, fs.ErrNotExist) && f.files.HasLogin():
		return []doctor.Check{{Name: name, Result: doctor.Skipped, Detail: "there is none; credentials were given"}}
	case err != nil:
		check := doctor.Check{Name: name, Result: doctor.Failed, Detail: err.Error()}
		if e, ok := errors.AsType[*ExitError](err); ok {
			check.Hint = e.Hint
		}
		return []doctor.Check{check}
	}
	path, err := f.cookie.path()
	if err != nil || path == "" {
		path = "the environment"
	}
	return []doctor.Check{{Name: name, Result: doctor.OK, Detail: "fingerprint " + c.Fingerprint(f.cluster) + ", from " + path}}
}

func (f *doctorFlags) dataDir(self node.Name) doctor.Check {
	dir := f.data
	if dir == "" {
		var err error
		if dir, err = defaultDataDir(self); err != nil {
			return doctor.Check{Name: "data directory", Result: doctor.Failed, Detail: err.Error(), Hint: "name one with --data"}
		}
	}
	return doctor.DataDir(dir)
}

func (f *doctorFlags) configuration(ctx context.Context, self node.Name, hosts []config.Host, external bool) []doctor.Check {
	const name = "configuration"
	if len(f.config) == 0 {
		return []doctor.Check{{Name: name, Result: doctor.Skipped, Detail: "no --config was given"}}
	}
	c, err := loadFiles(ctx, f.config)
	if err == nil && self != "" {
		err = c.CheckNode(self, false)
	}
	if err != nil {
		return []doctor.Check{{Name: name, Result: doctor.Failed, Detail: err.Error(), Hint: "see: regent config check FILE"}}
	}
	c.OverrideHosts(hosts...)
	checks := doctor.Config(c, self, external)
	if external {
		return checks
	}
	voters, err := c.Voters(self)
	if err != nil {
		return checks
	}
	addresses, err := c.PortMap(self, resolved)
	if err != nil {
		return append(checks, doctor.Check{Name: "ports", Result: doctor.Failed, Detail: err.Error(), Hint: "say where hosts are with hosts, --host or REGENT_HOSTS"})
	}
	local, _ := nodefile.List() // without this list, the ports are checked as if self did not run
	here := slices.ContainsFunc(local, func(file nodefile.File) bool { return file.Node == self })
	return append(checks, doctor.Ports(ctx, addresses, voters, self, here)...)
}

// resolved returns the address of a host, so that two names of one machine count as one, as in a
// node.
func resolved(host string) (string, error) {
	if net.ParseIP(host) != nil {
		return host, nil
	}
	addrs, err := net.LookupHost(host)
	if err != nil {
		return "", err
	}
	return slices.Min(addrs), nil
}

// seen is the result of lookAtCluster.
type seen struct {
	checks   []doctor.Check
	reached  bool
	external bool          // the NATS servers are external, as far as we know
	ahead    time.Duration // how far the server's wall clock is ahead; only valid if clock is set
	clock    bool
}

// lookAtCluster checks the nodes and the bucket.
func (f *doctorFlags) lookAtCluster(ctx context.Context) seen {
	named := f.server != "" || f.context != ""
	c, err := f.openAs(ctx, cred.Cluster, io.Discard)
	if err != nil {
		return seen{checks: []doctor.Check{f.unreachable(named, err)}, external: named}
	}
	defer c.close()
	got := seen{reached: true, checks: []doctor.Check{doctor.Server(c.nc)}}
	var voters []node.Name
	records := []doctor.Check{{Name: "JetStream", Result: doctor.Skipped, Detail: "this check needs the cookie"}}
	if f.who.Role == "" {
		ctx, cancel := context.WithTimeout(ctx, reachMax)
		defer cancel()
		s, err := kv.Bind(ctx, c.nc, kv.Options{Cluster: string(c.link.cluster), APIPrefix: c.apiPrefix, Node: clientName, WaitFor: reachMax})
		if err == nil {
			if now, err := s.ServerTime(ctx); err == nil {
				got.ahead, got.clock = time.Since(now), true
			}
		}
		records = doctor.Bucket(ctx, s, err)
		if err == nil {
			voters = doctor.Voters(ctx, s)
		}
	}
	doc, err := c.status(ctx)
	switch {
	case err == nil:
		got.external = doc.Quorum.Mode == status.External
		got.checks = append(got.checks, doctor.Cluster(doc)...)
		ask := func(n node.Name) (*status.Document, error) {
			ctx, cancel := context.WithTimeout(ctx, service.AskMax)
			defer cancel()
			return c.svc.Status(ctx, n)
		}
		got.checks = append(got.checks, doctor.Copies(doc, voters, ask)...)
	default:
		got.external = named
		got.checks = append(got.checks, doctor.Check{Name: "nodes", Result: doctor.Warning, Detail: "none answers", Hint: "NATS is there: start nodes"})
	}
	got.checks = append(got.checks, records...)
	return got
}

// permissions checks whether an external NATS gives us the rights that a node needs.
func (f *doctorFlags) permissions(ctx context.Context, self node.Name) doctor.Check {
	c, err := f.openAs(ctx, cred.Cluster, io.Discard)
	if err != nil {
		return doctor.Check{Name: "permissions", Result: doctor.Failed, Detail: err.Error()}
	}
	need := cred.Least(string(c.link.cluster), c.apiPrefix, c.nc.Opts.InboxPrefix)
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	return doctor.Permissions(ctx, c.nc, self, c.link.cluster, need, c.close)
}

// accounts checks who else is in the account of the nodes.
func (f *doctorFlags) accounts(ctx context.Context) doctor.Check {
	c, err := f.openAs(ctx, cred.Cluster, io.Discard)
	if err != nil {
		return doctor.Check{Name: "accounts", Result: doctor.Failed, Detail: err.Error()}
	}
	defer c.close()
	var app link
	if f.appContext != "" {
		if err := (&target{loginFlags: loginFlags{context: f.appContext}}).dialContext(&app); err != nil {
			return doctor.Check{Name: "accounts", Result: doctor.Failed, Detail: "the login of the app: " + err.Error()}
		}
		defer app.close()
	}
	return doctor.Accounts(ctx, c.nc, app.nc, c.link.cluster)
}

// unreachable returns the check for a failed connection. If the user named no server, it is
// skipped, not failed.
func (f *doctorFlags) unreachable(named bool, err error) doctor.Check {
	check := doctor.Check{Name: "cluster", Result: doctor.Failed, Detail: err.Error()}
	if e, ok := errors.AsType[*ExitError](err); ok {
		check.Hint = e.Hint
		if !named && e.Code == exitNoCluster {
			check.Result = doctor.Skipped
		}
	}
	return check
}
