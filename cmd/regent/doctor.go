package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/cmd/regent/internal/support"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

type doctorFlags struct {
	target
	node       nodeFlags // the node that runs on this machine, or will run there
	on         node.Name
	appContext string
	measure    time.Duration
	noSecrets  bool // leave out all texts that could quote an app or a configuration file
}

// measureDefault finds clocks that differ by about 0.2 % in a local network.
const measureDefault = time.Second

func newDoctor() *cobra.Command {
	f := doctorFlags{target: target{quiet: true}} // no connection warnings, because the checks report those problems
	cmd := &cobra.Command{
		Use:         "doctor [--on NODE | --config FILE --sname NAME]",
		Annotations: reads(access.Viewer), // skips the checks that need the cookie
		Short:       "Check the cluster and its machines, and say what to do",
		Long: `Checks the cluster and its machines. For each problem it says what to do.

  if a cluster runs    the quorum, the nodes, the apps, the versions and the store
  on each node         the programs of its apps, its disk, its clock, its warden and its protection
  with --on            only that node and its machine
  before a node runs   the cookie, the clock, the warden and the data directory
  with --config        the configuration, its programs, the lease and the ports
  on an external NATS  each right that a node needs
  for regent run       the singletons, also on a NATS without nodes
  with --app-context   that the app with this login can't control the nodes

The exit code is 1 if a check has failed, else 0. A warning is not a failure.`,
		Example: `  regent doctor
  regent doctor --on regent@b
  regent doctor --config cluster.yaml --sname regent@a
  regent doctor --server nats://nats.example:4222 --creds node.creds --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			checks, err := f.check()
			if err != nil {
				return err
			}
			report := doctor.NewReport(checks)
			if err := printResult(cmd, report, report.Text(oneLine)); err != nil || report.OK {
				return err
			}
			return errors.New("a check has failed: see above")
		},
	}
	f.node.bindConfig(cmd.Flags())
	cmd.Flags().StringVar((*string)(&f.on), "on", "", "let only `NODE` examine its own machine (default: all nodes that are up)")
	cmd.Flags().DurationVar(&f.measure, "measure", measureDefault, "compare the nodes' clocks over `DUR`; longer is more exact")
	cmd.Flags().StringVar(&f.appContext, "app-context", "", "external NATS: check an app's login, from nats CLI context `NAME`")
	addJSONFlag(cmd)
	f.bind(cmd)
	return cmd
}

func (f *doctorFlags) check() ([]doctor.Check, error) {
	switch {
	case f.measure <= 0:
		return nil, usage("doctor", "--measure must be longer than 0")
	case f.on == "":
		return f.checkAll()
	case len(f.node.config) > 0 || cmp.Or(f.node.sname, f.node.name, f.node.DataDir, f.appContext) != "":
		return nil, usage("doctor", "with --on, the node checks its own settings").WithHint("leave out --config, --sname, --name, --data and --app-context")
	}
	if err := checkFlag("--on", f.on, node.Parse); err != nil {
		return nil, err
	}
	var checks []doctor.Check
	err := f.run(forRequests, func(ctx context.Context, c *client) (err error) {
		checks, err = c.checkNode(ctx, f.on)
		return err
	})
	return checks, err
}

// checkNode lets one node examine its machine.
func (c *client) checkNode(ctx context.Context, n node.Name) ([]doctor.Check, error) {
	answer := doctor.Examine(ctx, c.Service.Call, []node.Name{n})[0]
	if answer.Machine != nil {
		ctx, cancel := context.WithTimeout(ctx, reachMax)
		defer cancel()
		doc, err := c.Service.Status(ctx, n)
		if err != nil {
			return nil, remote.RequestError(n, service.VerbStatus, err)
		}
		return slices.Concat([]doctor.Check{doctor.Quorum(doc)}, doctor.Machine(doc, answer.Machine)), nil
	}
	if service.Code(answer.Err) == service.CodeForbidden {
		return nil, remote.RequestError(n, service.VerbStatus, answer.Err)
	}
	if errors.Is(answer.Err, service.ErrNoNode) {
		doc, err := c.AwaitStatus(ctx)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(doc.Quorum.Voters, n) && doc.FindNode(n).Name == "" {
			return nil, failure("doctor", "there is no node %s", n).WithHint("to list the nodes, run: regent nodes --all")
		}
	}
	check := answer.Unexamined()
	check.Result = doctor.Failed
	return []doctor.Check{check}, nil
}

func (f *doctorFlags) checkAll() ([]doctor.Check, error) {
	ctx, cancel := f.withTimeout()
	defer cancel()
	var self node.Name
	hosts, err := hostList(os.Getenv("REGENT_HOSTS"), f.node.hosts)
	if err == nil && cmp.Or(f.node.sname, f.node.name) != "" {
		self, err = f.node.nodeName()
	}
	if err != nil {
		return nil, usage(title(f.command), "%w", err)
	}
	f.node.Name = string(self)
	cookie, noCookie := f.checkCookie(), f.cookie.missingFile() != ""
	var badConfig error
	if len(f.node.config) > 0 {
		if badConfig = f.node.loadConfig(ctx, hosts); badConfig == nil && f.node.Config.NATS.Server != "" {
			f.loginFlags = f.withFile(f.node.Config.NATS)
		} else if badConfig == nil && self != "" {
			f.findOwnServer(ctx, self)
		}
	}
	cluster := f.checkCluster(ctx, self)
	if ctx.Err() != nil { // the checks that were cut off prove nothing
		return nil, context.Cause(ctx)
	}
	if cluster.onlyCandidates && noCookie {
		cookie = doctor.Check{Name: cookie.Name, Result: doctor.Skipped, Detail: "there is no cookie; regent run needs none on this NATS"}
	}
	checks, running := []doctor.Check{cookie}, cluster.machines[self]
	if cluster.onlyCandidates { // their wardens need no cgroups
		checks = append(checks, doctor.ClockRate())
	} else if running == nil && (self != "" || len(cluster.machines) == 0) { // a running node knows better than this shell
		checks = append(checks, doctor.ClockRate(), doctor.Warden())
	}
	if running == nil && (self != "" || f.node.DataDir != "") {
		checks = append(checks, f.checkDataDir(self))
	}
	return slices.Concat(checks, f.checkConfig(ctx, self, badConfig, cluster), cluster.checks), nil
}

// findOwnServer makes the command use the node's own server if that node runs but has no node file here.
// That happens if the node runs as another user, or has a private /tmp.
func (f *doctorFlags) findOwnServer(ctx context.Context, self node.Name) {
	if _, _, err := localNodes(f.target); err == nil || f.namedServer() != "" || f.context != "" {
		return
	}
	addresses, _ := f.node.Config.PortMap(self, unstable.ResolveHost) // checkConfig reports the error
	i := slices.IndexFunc(addresses, func(a config.Address) bool { return a.Node == self })
	if i < 0 || !doctor.Listens(ctx, addresses[i].Client) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	try := f.target
	try.server = "tls://" + addresses[i].Client
	if c, err := try.dial(ctx, forFullAccess); err == nil {
		defer c.close()
		if c.nc.ConnectedServerName() == string(self) {
			f.server = try.server
		}
	}
}

// failedCheck turns an error into a failed check. A *remote.Error's own hint overrides the given hint.
func failedCheck(name string, err error, hint string) doctor.Check {
	if e, ok := errors.AsType[*remote.Error](err); ok {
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
	if f.node.DataDir != "" {
		return doctor.DataDir(f.node.DataDir)
	}
	dir, err := unstable.DefaultDataDir(self)
	if err != nil {
		return failedCheck("data directory", err, "name a directory with --data")
	}
	return doctor.DataDir(dir)
}

func (f *doctorFlags) checkConfig(ctx context.Context, self node.Name, loadErr error, cluster clusterChecks) []doctor.Check {
	const name, hint = "configuration", "for details, run: regent config check FILE"
	switch {
	case len(f.node.config) == 0:
		return []doctor.Check{{Name: name, Result: doctor.Skipped, Detail: "no --config was given"}}
	case loadErr != nil && f.noSecrets:
		return []doctor.Check{failedCheck(name, withoutQuotes(loadErr), hint)}
	case loadErr != nil:
		return []doctor.Check{failedCheck(name, loadErr, hint)}
	}
	c := f.node.Config
	if f.noSecrets {
		c.Warnings = support.Positions(c.Warnings)
	}
	checks := doctor.Config(c, self, cluster.external, cluster.voters)
	if self != "" || len(cluster.machines) == 0 { // otherwise this machine may run no node at all
		checks = append(checks, doctor.Programs(c, self, cluster.machines[self])...)
		checks = append(checks, doctor.Mounts(c, cluster.checks)...)
	}
	voters, err := c.Voters(self)
	if cluster.external || err != nil && cluster.voters == nil {
		return checks
	}
	addresses, err := c.PortMap(self, unstable.ResolveHost)
	if cluster.voters != nil { // the configuration counts only at the first boot
		voters, addresses, err = nil, nil, nil
		for _, a := range cluster.voters {
			voters, addresses = append(voters, a.Node), append(addresses, c.Override(a))
		}
	}
	if err != nil {
		return append(checks, failedCheck("ports", err, "give the addresses of the hosts with --host, REGENT_HOSTS, or the key hosts"))
	}
	local, _ := nodefile.List() // after an error, the ports are checked as if the node were down
	runs := slices.Contains(cluster.up, self) || slices.ContainsFunc(local, func(file nodefile.File) bool { return file.Node == self })
	return slices.Concat(checks, doctor.Ports(ctx, addresses, voters, self, runs), doctor.LargePackets(ctx, addresses, voters))
}

// clusterChecks are the checks of the running cluster, and what the other checks must know about it.
type clusterChecks struct {
	checks   []doctor.Check
	external bool // the cluster seems to use an external NATS
	up       []node.Name
	voters   []config.Address // nil: no voter has named them
	machines map[node.Name]*checkup.Machine

	onlyCandidates bool // no node has used this NATS, and the flags describe none
}

func (f *doctorFlags) checkCluster(ctx context.Context, self node.Name) (r clusterChecks) {
	r.external = f.server != "" || f.context != "" || f.localNATS().Server != ""
	c, err := f.dial(ctx, forFullAccess)
	if err != nil {
		check := failedCheck("cluster", err, "")
		if e, ok := errors.AsType[*remote.Error](err); ok && e.Code == exitNoCluster && !r.external {
			check.Result = doctor.Skipped // no node runs here yet
		}
		r.checks = []doctor.Check{check}
		return r
	}
	defer c.close()
	r.checks = []doctor.Check{doctor.ServerOf(c.nc, c.APIPrefix)}
	if self == "" && len(f.node.config) == 0 && f.checkWithoutNodes(ctx, c, &r) {
		return r
	}
	if doc, err := c.AwaitStatus(ctx); err == nil {
		f.checkNodes(ctx, c, doctor.AfterElection(ctx, doc, c.AwaitStatus), &r)
	} else {
		store, _ := f.checkStore(ctx, c, nil)
		r.checks = append(r.checks, doctor.Check{Name: "nodes", Result: doctor.Warning, Detail: "no node answers", Hint: "NATS runs. Now start the nodes: systemctl start regent"})
		r.checks = append(r.checks, store...)
	}
	if r.external && f.who.Role == "" {
		need := cred.Least(f.cluster, c.APIPrefix, c.nc.Opts.InboxPrefix)
		r.checks = append(r.checks, doctor.Limits(ctx, c.Conn, kv.Assume(c.nc, c.storeOptions()))...)
		r.checks = append(r.checks, doctor.Permissions(ctx, c.nc, self, c.Service.Cluster, need), f.checkAccounts(ctx, c))
	}
	return r
}

// checkWithoutNodes checks an external NATS that only "regent run" uses. It returns false for any other cluster.
func (f *doctorFlags) checkWithoutNodes(ctx context.Context, c *client, r *clusterChecks) bool {
	if c.OnVoters() || f.who.Role != "" {
		return false
	}
	defer waitsFor(ctx, remote.Wait{Text: "the checks of NATS"})()
	doc, store := c.StatusFromStore(ctx), kv.Assume(c.nc, c.storeOptions())
	if doc == nil {
		return f.checkUnusedServer(ctx, c, r)
	}
	if spec, err := store.Read(ctx, policy.ConfigKey()); err != nil || !spec.Absent() || len(c.AllNodes(ctx)) > 0 {
		return false
	}
	if f.noSecrets {
		doc = support.Status(doc)
	}
	r.external, r.onlyCandidates = true, true
	nodes := doctor.Check{Name: "nodes", Result: doctor.Skipped, Detail: "this cluster has no nodes, and regent run needs none"}
	records, _ := f.checkStore(ctx, c, nil)
	r.checks = slices.Concat(r.checks, []doctor.Check{nodes}, doctor.Singletons(doc), records, replicaChecks(doc), doctor.Limits(ctx, c.Conn, store))
	if r.checks = append(r.checks, doctor.CandidatePermissions(ctx, c.nc, c.APIPrefix, doc)); f.appContext != "" {
		r.checks = append(r.checks, f.checkAccounts(ctx, c))
	}
	return true
}

// checkUnusedServer checks a NATS before the first "regent run". With a cookie or a file with a login, nodes may be planned, so it returns false.
func (f *doctorFlags) checkUnusedServer(ctx context.Context, c *client, r *clusterChecks) bool {
	if f.files.HasLogin() || f.context != "" || f.cookie.missingFile() == "" || f.appContext != "" {
		return false
	}
	store := kv.Assume(c.nc, c.storeOptions())
	if _, err := store.Read(ctx, policy.ConfigKey()); !errors.Is(err, kv.ErrNoBucket) || len(c.AllNodes(ctx)) > 0 {
		return false
	}
	r.external, r.onlyCandidates = true, true
	r.checks = append(r.checks, doctor.Check{
		Name: "JetStream", Result: doctor.Warning, Detail: fmt.Sprintf("works, but nothing of cluster %q has run here yet", f.cluster),
		Hint: "check --cluster, or start regent run. Nodes also need a cookie: regent cookie init",
	})
	r.checks = append(r.checks, doctor.Limits(ctx, c.Conn, store)...)
	return true
}

// checkNodes asks the nodes and the store at once, so that their time limits don't add up.
func (f *doctorFlags) checkNodes(ctx context.Context, c *client, doc *status.Document, r *clusterChecks) {
	if f.noSecrets {
		doc = support.Status(doc)
	}
	r.external, r.up, r.machines = doc.Quorum.Mode == status.External, nodesThatAreUp(doc), map[node.Name]*checkup.Machine{}
	var store, copies, clocks []doctor.Check
	var all sync.WaitGroup
	all.Go(func() {
		defer waitsFor(ctx, remote.Wait{Text: "the nodes, whose clocks are compared"})()
		clocks = doctor.Clocks(ctx, c.Service.Call, r.up, f.measure)
	})
	all.Go(func() {
		var voters []node.Name
		if store, voters = f.checkStore(ctx, c, doc); voters == nil {
			voters = doc.Quorum.Voters
		}
		copies = doctor.Copies(ctx, doc, voters, c.Service.Status)
	})
	all.Go(func() { r.voters = c.voterAddresses(ctx, doc.Quorum) })
	answers := doctor.Examine(ctx, c.Service.Call, r.up)
	all.Wait()
	for _, a := range answers {
		if a.Machine != nil {
			r.machines[a.Node] = a.Machine
		}
	}
	if len(replicaChecks(doc)) > 0 { // the troubles say more
		store = slices.DeleteFunc(store, func(c doctor.Check) bool { return c.Name == "JetStream" && c.Result != doctor.Failed })
	}
	r.checks = slices.Concat(r.checks, doctor.Cluster(doc), doctor.Singletons(doc), doctor.Machines(doc, answers), clocks, copies, store, doctor.SlowVoters(ctx, c.Service.Call, doc, r.machines))
}

// nodesThatAreUp returns the nodes that should answer a request, sorted.
func nodesThatAreUp(d *status.Document) []node.Name {
	up := slices.Concat([]node.Name{d.Node}, d.Quorum.Up, answeringNodes(d))
	return slices.Compact(slices.Sorted(slices.Values(up)))
}

// checkStore checks the store, and returns its voters. The status is nil if no node answers.
func (f *doctorFlags) checkStore(ctx context.Context, c *client, doc *status.Document) ([]doctor.Check, []node.Name) {
	switch {
	case f.who.Role != "":
		return []doctor.Check{{Name: "JetStream", Result: doctor.Skipped, Detail: "this check needs the cookie"}}, nil
	case doc == nil:
		return doctor.Store(ctx, c.nc, c.storeOptions(), nil)
	case doc.Quorum.OK:
		return doctor.Store(ctx, c.nc, c.storeOptions(), doc.Quorum.Down())
	case doc.Quorum.Mode == status.Embedded:
		return []doctor.Check{{Name: "JetStream", Result: doctor.Skipped, Detail: "this check needs a quorum"}}, nil
	}
	o := c.storeOptions()
	o.WaitFor = service.AskMax // an external NATS may say why it has no quorum
	return doctor.Store(ctx, c.nc, o, nil)
}

func (f *doctorFlags) checkAccounts(ctx context.Context, nodes *client) doctor.Check {
	app := client{target: &target{loginFlags: loginFlags{context: f.appContext}}, Command: new(remote.Command)}
	if f.appContext != "" {
		var err error
		if app.login, err = app.settings(nats.DefaultURL); err == nil { // never the cookie: that is the login of the nodes
			err = app.dialError(app.use(bus.Dial(ctx, app.login, bus.Options{Name: clientName, Once: true})))
		}
		if err != nil {
			return failedCheck("accounts", fmt.Errorf("the login of the app: %w", err), "")
		}
		defer app.close()
	}
	return doctor.Accounts(ctx, nodes.nc, app.nc, nodes.Service.Cluster)
}

// replicaChecks returns the part of doctor.Cluster that is about the replicas of the records.
func replicaChecks(doc *status.Document) []doctor.Check {
	kinds := []trouble.Kind{trouble.ReplicaDown, trouble.ReplicaBehind, trouble.FewReplicas}
	return slices.DeleteFunc(doctor.Cluster(doc), func(c doctor.Check) bool { return !slices.Contains(kinds, c.Kind) })
}
