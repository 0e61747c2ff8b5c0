package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/cmd/regent/doctor"
	"github.com/regent/regent/cmd/regent/nodefile"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

type doctorFlags struct {
	target
	node       nodeFlags // the node that will run on this machine
	appContext string
}

func newDoctor() *cobra.Command {
	f := doctorFlags{target: target{quiet: true}} // no connection warnings, because the checks report those problems
	cmd := &cobra.Command{
		Use:   "doctor [--config FILE --sname NAME]",
		Short: "Check this machine and the cluster, and say what to do",
		Long: `Checks this machine and the cluster. For each problem it says what to do.

  always               the cookie, the clock, and whether apps are killed when their node dies
  with a node name     the data directory
  with --config        the configuration, the lease and the ports
  if a cluster runs    the quorum, the nodes, the apps and the store
  on an external NATS  each right that a node needs
  with --app-context   that the app with this login can't control the nodes

The exit code is 1 if a check has failed, else 0. A warning is not a failure.`,
		Example: `  regent doctor
  regent doctor --config cluster.yaml --sname node1
  regent doctor --server nats://nats.example:4222 --creds node.creds --json`,
		Args: arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.checkAll(cmd) },
	}
	f.node.bindConfig(cmd.Flags())
	cmd.Flags().StringVar(&f.appContext, "app-context", "", "external NATS: check an app's login, from nats CLI context `NAME`")
	addJSONFlag(cmd)
	f.bind(cmd)
	return cmd
}

func (f *doctorFlags) checkAll(cmd *cobra.Command) error {
	var self node.Name
	hosts, err := hostList(os.Getenv("REGENT_HOSTS"), f.node.hosts)
	if err == nil && cmp.Or(f.node.sname, f.node.name) != "" {
		self, err = f.node.nodeName()
	}
	if err != nil {
		return usage("doctor", "%w", err)
	}
	f.node.Name = string(self)
	ctx, cancel := f.withTimeout()
	defer cancel()
	checks := []doctor.Check{f.checkCookie(), doctor.ClockRate(), doctor.Warden()}
	if self != "" || f.node.DataDir != "" {
		checks = append(checks, f.checkDataDir(self))
	}
	cluster, external := f.checkCluster(ctx, self)
	report := doctor.NewReport(slices.Concat(checks, f.checkConfig(ctx, self, hosts, external), cluster))
	var text strings.Builder
	for _, c := range report.Checks {
		fmt.Fprintf(&text, "%-8s %s: %s\n", c.Result, c.Name, oneLine(c.Detail))
		if c.Hint != "" {
			fmt.Fprintf(&text, "%-8s hint: %s\n", "", oneLine(c.Hint))
		}
	}
	if err := printResult(cmd, report, text.String()); err != nil || report.OK {
		return err
	}
	return errors.New("a check has failed: see above")
}

// failedCheck turns an error into a failed check. An *ExitError's own hint overrides the given hint.
func failedCheck(name string, err error, hint string) doctor.Check {
	if e, ok := errors.AsType[*ExitError](err); ok {
		hint = cmp.Or(e.Hint, hint)
	}
	return doctor.Check{Name: name, Result: doctor.Failed, Detail: err.Error(), Hint: hint}
}

func (f *doctorFlags) checkCookie() doctor.Check {
	const name = "cookie"
	c, err := f.cookie.LoadExisting()
	switch {
	case errors.Is(err, fs.ErrNotExist) && f.files.HasLogin():
		return doctor.Check{Name: name, Result: doctor.Skipped, Detail: "there is no cookie; the command uses the given credentials"}
	case err != nil:
		return failedCheck(name, err, "")
	}
	path, err := f.cookie.path()
	if err != nil || path == "" {
		path = "the environment"
	}
	return doctor.Check{Name: name, Result: doctor.OK, Detail: "fingerprint " + c.Fingerprint(f.cluster) + ", from " + path}
}

func (f *doctorFlags) checkDataDir(self node.Name) doctor.Check {
	dir := f.node.DataDir
	if dir == "" {
		var err error
		if dir, err = manager.DefaultDataDir(self); err != nil {
			return failedCheck("data directory", err, "name a directory with --data")
		}
	}
	return doctor.DataDir(dir)
}

func (f *doctorFlags) checkConfig(ctx context.Context, self node.Name, hosts map[string]string, external bool) []doctor.Check {
	const name = "configuration"
	if len(f.node.config) == 0 {
		return []doctor.Check{{Name: name, Result: doctor.Skipped, Detail: "no --config was given"}}
	}
	if err := f.node.loadConfig(ctx, hosts); err != nil {
		return []doctor.Check{failedCheck(name, err, "see: regent config check FILE")}
	}
	c := f.node.Config
	checks := doctor.Config(c, self, external)
	voters, err := c.Voters(self)
	if external || err != nil {
		return checks
	}
	addresses, err := c.PortMap(self, manager.ResolveHost)
	if err != nil {
		return append(checks, failedCheck("ports", err, "give the addresses of the hosts with --host, REGENT_HOSTS, or the key hosts"))
	}
	local, _ := nodefile.List() // after an error, the ports are checked as if the node were down
	here := slices.ContainsFunc(local, func(file nodefile.File) bool { return file.Node == self })
	return append(checks, doctor.Ports(ctx, addresses, voters, self, here)...)
}

// checkCluster checks the running cluster, and reports whether it seems to use an external NATS.
func (f *doctorFlags) checkCluster(ctx context.Context, self node.Name) (checks []doctor.Check, external bool) {
	external = f.server != "" || f.context != ""
	c, err := f.dial(ctx, forFullAccess)
	if err != nil {
		check := failedCheck("cluster", err, "")
		if e, ok := errors.AsType[*ExitError](err); ok && e.Code == exitNoCluster && !external {
			check.Result = doctor.Skipped // no node runs here yet
		}
		return []doctor.Check{check}, external
	}
	defer c.close()
	checks = []doctor.Check{doctor.Server(c.nc)}
	var voters []node.Name
	store := []doctor.Check{{Name: "JetStream", Result: doctor.Skipped, Detail: "this check needs the cookie"}}
	if f.who.Role == "" {
		store, voters = doctor.Store(ctx, c.nc, c.storeOptions())
	}
	if doc, err := c.status(ctx); err == nil {
		external = doc.Quorum.Mode == status.External
		checks = slices.Concat(checks, doctor.Cluster(doc), doctor.Copies(ctx, doc, voters, c.svc.Status))
	} else {
		checks = append(checks, doctor.Check{Name: "nodes", Result: doctor.Warning, Detail: "no node answers", Hint: "NATS runs. Now start the nodes"})
	}
	checks = append(checks, store...)
	if external && f.who.Role == "" {
		need := cred.Least(f.cluster, c.apiPrefix, c.nc.Opts.InboxPrefix)
		checks = append(checks, doctor.Permissions(ctx, c.nc, self, c.svc.Cluster, need), f.checkAccounts(ctx, c))
	}
	return checks, external
}

func (f *doctorFlags) checkAccounts(ctx context.Context, nodes *client) doctor.Check {
	app := client{target: &target{loginFlags: loginFlags{context: f.appContext}}}
	if f.appContext != "" {
		if err := app.dialContext(); err != nil {
			return failedCheck("accounts", fmt.Errorf("the login of the app: %w", err), "")
		}
		defer app.close()
	}
	return doctor.Accounts(ctx, nodes.nc, app.nc, nodes.svc.Cluster)
}
