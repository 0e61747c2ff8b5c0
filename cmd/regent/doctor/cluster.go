package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Server checks the version of a NATS server, and whether the connection uses TLS.
func Server(nc *nats.Conn) Check {
	const check = "NATS server"
	name, version := nc.ConnectedServerName(), nc.ConnectedServerVersion()
	if err := kv.CheckServer(version); err != nil {
		return failed(check, kv.Hint(err), "%s: %v", name, err)
	}
	if bus.ClearText(nc) != "" {
		return warning(check, bus.ClearTextHint, "%s has no TLS: %s", name, bus.ClearTextRisk)
	}
	return ok(check, "%s, version %s", name, version)
}

// Store checks the settings of the bucket, its replicas, a write, and the clock of its server. It
// also returns the voters, or nil if the store does not name them.
func Store(ctx context.Context, nc *nats.Conn, opts kv.Options) (checks []Check, voters []node.Name) {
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
	return []Check{checkWallClock(time.Since(q.Now)), replicas(s.Bucket(), q), write(ctx, s)}, voters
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

func replicas(bucket string, q kv.Quorum) Check {
	const name = "JetStream"
	var behind []string
	for _, p := range q.Peers {
		switch {
		case p.Offline:
			behind = append(behind, p.Name+" is down")
		case !p.Current:
			behind = append(behind, fmt.Sprintf("%s is behind (missing changes: %d)", p.Name, p.Lag))
		}
	}
	switch {
	case !q.OK:
		return failed(name, "start these servers. A majority of all servers must run and reach one another", "bucket %s: %s", bucket, strings.Join(behind, ", "))
	case len(behind) > 0:
		return warning(name, "start the servers that are down, and check the disks of the others. If one more goes down, all apps may stop", "bucket %s: %s", bucket, strings.Join(behind, ", "))
	case q.Servers < 3:
		return warning(name, "use three voters, or three NATS servers with three replicas. Then one of them may go down",
			"bucket %s has too few replicas (%d, led by %s): if a server goes down, all apps stop", bucket, q.Servers, q.Leader)
	}
	return ok(name, "bucket %s has the right settings and %d replicas, led by %s", bucket, q.Servers, q.Leader)
}

// Cluster checks the status of the cluster.
func Cluster(d *status.Document) []Check {
	checks := []Check{quorum(d)}
	versions := map[string]bool{}
	var down []string
	for _, n := range d.Nodes {
		switch n.State {
		case status.NodeDown, status.NodeSuspect, status.NodeSyncing:
			down = append(down, fmt.Sprintf("%s is %s", n.Name, n.State))
		case status.NodeUp:
			versions[n.Version] = true
		}
	}
	if len(down) > 0 {
		checks = append(checks, warning("nodes", "see: regent status", "%s", strings.Join(down, ", ")))
	} else {
		checks = append(checks, ok("nodes", "%d known; each is up or has left the cluster", len(d.Nodes)))
	}
	if len(versions) > 1 {
		checks = append(checks, warning("versions", "upgrade all nodes to the same version", "the nodes run %d different versions", len(versions)))
	}
	for _, a := range d.Apps {
		for _, text := range appProblems(d, &a) {
			checks = append(checks, warning("app "+string(a.Name), "see: regent why "+string(a.Name), "%s", text))
		}
	}
	return checks
}

// appProblems says why a started app runs nowhere, or which of its standbys are not ready.
func appProblems(d *status.Document, a *status.App) (texts []string) {
	switch {
	case a.Local() && a.State == status.AppFailed, a.State == status.AppBackoff, a.State == status.AppBlocked:
		return []string{string(a.State) + ": " + a.Error}
	case a.State == status.AppWaiting, a.State == status.AppFailingOver, a.State == status.AppFailed:
		why := d.Explain(a)
		var text strings.Builder
		text.WriteString("runs nowhere: " + why.Rule)
		for _, c := range why.Candidates {
			if c.Standing.Unable() {
				fmt.Fprintf(&text, " (%s: %s)", c.Node, c.Text)
			}
		}
		return []string{text.String()}
	}
	for _, standby := range a.UnableStandbys() {
		texts = append(texts, standby.Text)
	}
	return texts
}

// Copies asks each voter whether its copy of the records is complete. The JetStream leader can't tell: it
// reports a replica as current while that replica still loads data, or has just died. If the voters are
// not known, all nodes must answer. External servers are not checked.
func Copies(ctx context.Context, d *status.Document, voters []node.Name, ask func(context.Context, node.Name) (*status.Document, error)) []Check {
	if d.Quorum.Mode != status.Embedded {
		return nil
	}
	if voters == nil {
		for _, n := range d.Nodes {
			voters = append(voters, n.Name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	incomplete := make([]string, len(voters))
	var asked sync.WaitGroup
	for i, n := range slices.Sorted(slices.Values(voters)) {
		asked.Go(func() {
			if own, err := ask(ctx, n); err != nil {
				incomplete[i] = fmt.Sprintf("%s does not answer", n)
			} else if own.Quorum.Behind != "" {
				incomplete[i] = fmt.Sprintf("%s: %s", n, own.Quorum.Behind)
			}
		})
	}
	asked.Wait()
	incomplete = slices.DeleteFunc(incomplete, func(why string) bool { return why == "" })
	if len(incomplete) > 0 {
		return []Check{warning("copies", "stop no other voter until these copies are complete", "incomplete: %s", strings.Join(incomplete, "; "))}
	}
	if !d.Quorum.OK {
		return []Check{skipped("copies", "without a quorum, the voters can't compare their copies")}
	}
	return []Check{ok("copies", "every voter has a complete copy of the records")}
}

func quorum(d *status.Document) Check {
	if d.Quorum.OK {
		return ok("quorum", "%s sees a quorum (servers: %d, %s)", d.Node, d.Quorum.Servers, d.Quorum.Mode)
	}
	return failed("quorum", "start the voters that are down. A majority of all voters must run and reach one another", "%s sees no quorum", d.Node)
}
