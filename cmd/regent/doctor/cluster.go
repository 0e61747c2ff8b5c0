package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Server is ServerOf for the default prefix.
func Server(nc *nats.Conn) Check { return ServerOf(nc, "") }

// ServerOf checks whether the connection uses TLS, and the server's version if it holds the store behind apiPrefix.
func ServerOf(nc *nats.Conn, apiPrefix string) Check {
	const check = "NATS server"
	name, version := nc.ConnectedServerName(), nc.ConnectedServerVersion()
	if err := kv.CheckConnection(nc, apiPrefix); err != nil {
		return failed(check, kv.Hint(err), "%s: %v", name, err)
	}
	if bus.ClearText(nc) != "" {
		return warning(check, bus.ClearTextHint, "%s has no TLS: %s", name, bus.ClearTextRisk)
	}
	return ok(check, "%s, version %s", name, version)
}

// Store checks the settings of the bucket, its replicas, a write, and the clock of its server. It
// also returns the voters, or nil if the store does not name them. The store needs minutes to notice that
// a server is down, so the caller names the voters that it knows to be down.
func Store(ctx context.Context, nc *nats.Conn, opts kv.Options, down []node.Name) (checks []Check, voters []node.Name) {
	ctx, cancel := context.WithTimeout(ctx, opts.WaitFor)
	defer cancel()
	var q kv.Quorum
	s, err := kv.Bind(ctx, nc, opts)
	if err == nil {
		q, err = s.Quorum(ctx)
	}
	if err != nil {
		return []Check{failed("JetStream", kv.Hint(err), "%v", err)}, nil
	}
	voters = []node.Name{node.Name(q.Leader)}
	for _, p := range q.Peers {
		voters = append(voters, node.Name(p.Name))
	}
	return []Check{checkWallClock(time.Since(q.Now)), replicas(s.Bucket(), q, down), write(ctx, s)}, voters
}

// write tries a write, because a store can look healthy but accept nothing.
func write(ctx context.Context, s *kv.Store) Check {
	const slow = 200 * time.Millisecond // a slower write puts lease renewals at risk
	begin := time.Now()
	_, err := s.Probe(ctx)
	took := time.Since(begin).Round(100 * time.Microsecond)
	switch {
	case errors.Is(err, kv.ErrNoRights):
		return skipped("write", "this user may not write to the bucket")
	case err != nil:
		return failed("write", kv.Hint(err), "not acknowledged: %v", err)
	case took > slow:
		hint := fmt.Sprintf("check the servers' disks and the network between them, or set a lease of at least %v", policy.LeaseFor(took))
		return warning("write", hint, "acknowledged after %v", took)
	}
	return ok("write", "acknowledged after %v", took)
}

// inFlightMax is how many writes may be on their way to a healthy server.
const inFlightMax = 10

func replicas(bucket string, q kv.Quorum, down []node.Name) Check {
	const name = "JetStream"
	var behind []string
	for _, p := range q.Peers {
		switch {
		case p.Offline, slices.Contains(down, node.Name(p.Name)):
			behind = append(behind, p.Name+" is down")
		case !p.Current && (p.Lag == 0 || p.Lag > inFlightMax):
			behind = append(behind, fmt.Sprintf("%s is behind (missing changes: %d)", p.Name, p.Lag))
		}
	}
	switch {
	case !q.OK:
		return failed(name, "start these servers. A majority of all servers must run and reach one another", "bucket %s: %s", bucket, strings.Join(behind, ", "))
	case len(behind) > 0:
		return warning(name, "start the servers that are down. If a server stays behind, check its disk. For a voter, run: regent doctor --on NODE", "bucket %s: %s", bucket, strings.Join(behind, ", "))
	case q.Servers < 3:
		return warning(name, "use three voters, or three NATS servers with three replicas. Then one of them may go down",
			"bucket %s has too few replicas (%d, led by %s): if a server goes down, all apps stop", bucket, q.Servers, q.Leader)
	}
	return ok(name, "bucket %s has the right settings and %d replicas, led by %s", bucket, q.Servers, q.Leader)
}

// Cluster checks the status of the cluster.
func Cluster(d *status.Document) []Check {
	return slices.Concat([]Check{Quorum(d)}, nodes(d), leases(d), versions(d), files(d), orders(d), apps(d))
}

// leases says whether a short lease holds.
func leases(d *status.Document) (checks []Check) {
	ofNodes := (&status.Document{Nodes: d.Nodes, Quorum: d.Quorum}).LeaseLines()
	for _, line := range d.LeaseLines()[len(ofNodes):] { // about regent run: there is nothing to fix
		checks = append(checks, ok("lease", "%s", line))
	}
	for _, line := range ofNodes {
		checks = append(checks, warning("lease", `remove the cause, or plan for the longer failover. See "Which lease do I need?" in the manual`, "%s", line))
	}
	if short := d.NodesWhere(func(n status.Node) bool { return n.ShortLeaseMS > 0 && n.LeaseReason == "" }); len(short) > 0 {
		checks = append(checks, ok("lease", "%v holds for %s", time.Duration(d.FindNode(short[0]).LeaseMS)*time.Millisecond, names(short)))
	}
	return checks
}

// orders reminds of pauses and drains, because people forget to end them.
func orders(d *status.Document) (checks []Check) {
	for _, p := range d.Pauses {
		checks = append(checks, warning("pause", "to end it, run: "+status.ResumeCommand(p.Order), "%s", p.Order.Sentence(d.Zone)))
	}
	for _, n := range d.Nodes {
		if n.Drain != nil {
			checks = append(checks, warning("drain", "to end it, run: regent undrain "+string(n.Name), "%s", n.Drain.Sentence(d.Zone)))
		}
	}
	return checks
}

func hintStart(nodes ...node.Name) string {
	if slices.ContainsFunc(nodes, IsPeer) {
		return "start regent run with --peers again, for " + names(nodes)
	}
	var hosts []string
	for _, n := range nodes {
		hosts = append(hosts, n.Host())
	}
	return fmt.Sprintf("start %s. On machine %s, run: systemctl start regent", names(nodes), strings.Join(slices.Compact(slices.Sorted(slices.Values(hosts))), ", "))
}

// Quorum checks that enough voters are up.
func Quorum(d *status.Document) Check {
	q := d.Quorum
	switch {
	case q.OK:
		return ok("quorum", "%s sees a quorum (servers: %d, %s)", d.Node, q.Servers, q.Mode)
	case len(q.LostDisks) > 0:
		return failed("quorum", q.AdviceForLostDisks(), "%s sees no quorum: %s", d.Node, q.WithoutData())
	case len(q.Voters) > 0 && len(q.Up) < q.Needed():
		return failed("quorum", hintStart(q.Down()...), "%s sees no quorum: %s, %d are needed", d.Node, q.Count(), q.Needed())
	case len(q.Down()) > 0:
		return failed("quorum", hintStart(q.Down()...), "%s sees no quorum: %s, but they have no leader. All voters are needed at the first boot, and after a voter has lost its disk", d.Node, q.Count())
	case q.Mode == status.External:
		return failed("quorum", "start the NATS servers that are down. To see them, run: nats server report jetstream", "%s sees no quorum of the NATS servers", d.Node)
	}
	return failed("quorum", "a majority of the voters must run, reach one another and have free disk space. See: regent status", "%s sees no quorum", d.Node)
}

func nodes(d *status.Document) (checks []Check) {
	voters := d.Quorum.Down()
	for _, n := range voters {
		text := fmt.Sprintf("voter %s is down", n)
		if d.Suspects(n) {
			text = fmt.Sprintf("voter %s does not answer", n)
		}
		if d.Quorum.OK && len(d.Quorum.Up) == d.Quorum.Needed() {
			text += ". If one more voter goes down, all apps stop"
		}
		checks = append(checks, warning("nodes", hintStart(n)+". If the machine is lost for good, see: regent voters --help", "%s", text))
	}
	for _, n := range d.Nodes {
		switch {
		case slices.Contains(voters, n.Name):
		case n.State == status.NodeDown && slices.Contains(d.Quorum.GivenUp, n.Name):
			checks = append(checks, warning("nodes", "if the machine is lost for good, run: regent forget "+string(n.Name), "%s is down, and a recovery has given it up. %s", n.Name, status.EmptyItFirst))
		case n.State == status.NodeDown:
			checks = append(checks, warning("nodes", hintStart(n.Name)+". If the machine is lost for good, run: regent forget "+string(n.Name), "%s is down", n.Name))
		case n.State == status.NodeSuspect:
			checks = append(checks, warning("nodes", "check its network. On machine "+n.Name.Host()+", run: systemctl status regent", "%s is silent, and may be down", n.Name))
		case n.State == status.NodeSyncing:
			checks = append(checks, warning("nodes", "to see for what, run: regent doctor --on "+string(n.Name), "%s has booted, and still waits", n.Name))
		}
	}
	if len(checks) == 0 {
		return []Check{ok("nodes", "%d known; each is up or has left the cluster", len(d.Nodes))}
	}
	return checks
}

// Waiting says what the node that made the status waits for.
func Waiting(d *status.Document) (checks []Check) {
	if len(d.Waiting) > 0 {
		checks = append(checks, warning("node", "see: regent status", "%s waits for %s", d.Node, strings.Join(d.Waiting, ", ")))
	}
	if d.Quorum.Behind != "" {
		checks = append(checks, warning("copies", hintCopies, "incomplete: %s: %s", d.Node, d.Quorum.Behind))
	}
	return checks
}

func versions(d *status.Document) []Check {
	runs := map[string][]node.Name{}
	for _, n := range d.Nodes {
		if n.State.Alive() && (n.Version != "" || len(d.Quorum.LostDisks) == 0) { // a refused route carries no heartbeats
			runs[n.Version] = append(runs[n.Version], n.Name)
		}
	}
	if len(runs) < 2 {
		return nil
	}
	var texts []string
	for _, v := range slices.Sorted(maps.Keys(runs)) {
		texts = append(texts, cmp.Or(v, "an unknown version")+" on "+names(runs[v]))
	}
	const hint = "finish the upgrade, one node at a time. Install the new program, then run on that machine: systemctl restart regent"
	return []Check{warning("versions", hint, "the nodes run %d different versions: %s", len(runs), strings.Join(texts, "; "))}
}

func files(d *status.Document) (checks []Check) {
	for _, p := range d.Files {
		checks = append(checks, warning("configuration files", p.Hint, "%s", p.Text))
	}
	return checks
}

func apps(d *status.Document) (checks []Check) {
	const listedMax = 10 // with more lines about apps, the line about the quorum would scroll away
	if down := slices.DeleteFunc(slices.Clone(d.Apps), func(a status.App) bool { return !d.Lacks(&a) }); !d.Quorum.OK && len(down) > listedMax {
		return []Check{failed("apps", "fix the quorum first. To list the apps, run: regent status", "%d apps should run, but don't, and there is no quorum", len(down))}
	}
	for i := range d.Apps {
		a := &d.Apps[i]
		name, hint := "app "+string(a.Name), "for the next step, run: regent why "+string(a.Name)
		switch {
		case a.State == status.AppRunning && a.Check+a.Ineligible != "":
			checks = append(checks, warning(name, "to see its output, run: regent logs "+string(a.Name), "%s", a.ConditionLines()[0]))
		case !d.Lacks(a):
		case a.State == status.AppStarting, a.State == status.AppStopping, a.State == status.AppFailingOver: // no operator is needed yet
			checks = append(checks, warning(name, hint, "%s", runsNowhere(d, a)))
		default:
			checks = append(checks, failed(name, hint, "%s", runsNowhere(d, a)))
		}
		for _, standby := range a.UnableStandbys() {
			if standby.Standing != status.StandingAbsent || !isReportedDown(d, standby.Node) {
				checks = append(checks, warning(name, standbyHint(d, a.Name, standby.Candidate), "%s", standby.Text))
			}
		}
	}
	return checks
}

// isReportedDown reports whether the check of the nodes names this node already.
func isReportedDown(d *status.Document, name node.Name) bool {
	return slices.Contains(d.Quorum.Down(), name) || d.FindNode(name).State == status.NodeDown
}

func standbyHint(d *status.Document, app policy.App, c status.Candidate) string {
	switch c.Standing {
	case status.StandingAbsent:
		if slices.Contains(d.Quorum.GivenUp, c.Node) {
			return fmt.Sprintf("a recovery has given %s up. %s", c.Node, status.EmptyItFirst)
		}
		return hintStart(c.Node)
	case status.StandingUnstarted:
		return fmt.Sprintf("run: regent start %s --on %s", app, c.Node)
	case status.StandingDenied:
		return fmt.Sprintf("if this node should be a standby, run: regent permit %s true --on %s", app, c.Node)
	case status.StandingDrained:
		return "run: regent undrain " + string(c.Node)
	case status.StandingFailed, status.StandingCleanup:
		return fmt.Sprintf("fix the cause. Then run this, which may move the app there: regent reset %s --on %s", app, c.Node)
	case status.StandingUndefined:
		return fmt.Sprintf("add apps.%s.command to the file on machine %s. Then run: regent apply", app, c.Node.Host())
	case status.StandingDisk:
		return "run: regent doctor --on " + string(c.Node)
	}
	return "see: regent why " + string(app)
}

func runsNowhere(d *status.Document, a *status.App) string {
	why := d.Explain(a)
	switch { // these rules would send the reader to doctor, or repeat the check of the quorum
	case a.Cause == status.CauseNobody:
		why.Rule = fmt.Sprintf("no node of the list can run %s now", a.Name)
	case a.Cause == status.CauseStore && !d.Quorum.OK:
		why.Rule = "there is no quorum"
	}
	var text strings.Builder
	text.WriteString("should run, but runs nowhere: " + why.Rule)
	if a.Error != "" && !strings.Contains(why.Rule, a.Error) && d.Quorum.OK {
		fmt.Fprintf(&text, " (%s)", a.Error)
	}
	for _, c := range why.Candidates {
		if told := c.Error != "" && strings.Contains(a.Error, c.Error); d.Quorum.OK && c.Standing.Unable() && !told {
			fmt.Fprintf(&text, " (%s: %s)", c.Node, c.Text)
		}
	}
	return text.String()
}

const hintCopies = "stop no other voter until these copies are complete. To check again, run: regent doctor"

// Copies asks each voter whether its copy of the records is complete. The JetStream leader can't tell: it
// reports a replica as current while that replica still loads data, or has just died. If the voters are
// not known, all nodes must answer. External servers are not checked.
func Copies(ctx context.Context, d *status.Document, voters []node.Name, ask func(context.Context, node.Name) (*status.Document, error)) []Check {
	if d.Quorum.Mode != status.Embedded || len(d.Quorum.LostDisks) > 0 { // Quorum describes the copies then
		return nil
	}
	if voters == nil {
		for _, n := range d.Nodes {
			voters = append(voters, n.Name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	incomplete := async.Map(slices.Sorted(slices.Values(voters)), func(n node.Name) string {
		if own, err := ask(ctx, n); err != nil {
			return fmt.Sprintf("%s does not answer", n)
		} else if own.Quorum.Behind != "" {
			return fmt.Sprintf("%s: %s", n, own.Quorum.Behind)
		}
		return ""
	})
	incomplete = slices.DeleteFunc(incomplete, func(why string) bool { return why == "" })
	if len(incomplete) > 0 {
		return []Check{warning("copies", hintCopies, "incomplete: %s", strings.Join(incomplete, "; "))}
	}
	if !d.Quorum.OK {
		return []Check{skipped("copies", "without a quorum, the voters can't compare their copies")}
	}
	return []Check{ok("copies", "every voter has a complete copy of the records")}
}
