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
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// slowWrite: writes slower than this use up too much of the time for renewing an embedded lease.
const slowWrite = 200 * time.Millisecond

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

// Bucket checks the settings of the bucket, its replicas, and a write. The write is necessary: a
// store can look healthy but accept nothing.
func Bucket(ctx context.Context, s *kv.Store, err error) []Check {
	const name = "JetStream"
	if err != nil {
		return []Check{failed(name, kv.Hint(err), "%v", err)}
	}
	q, err := s.Quorum(ctx)
	if err != nil {
		return []Check{failed(name, kv.Hint(err), "%v", err)}
	}
	checks := []Check{replicas(s.Bucket(), q)}
	begin := time.Now()
	_, err = s.Probe(ctx)
	switch {
	case errors.Is(err, kv.ErrNoRights):
		return append(checks, skipped("write", "this user may not write to the bucket"))
	case err != nil:
		return append(checks, failed("write", kv.Hint(err), "not acknowledged: %v", err))
	}
	took := time.Since(begin)
	if took > slowWrite {
		return append(checks, warning("write", fmt.Sprintf("check the servers' disks and the network between them, or set a lease of at least %v", policy.LeaseFor(took)), "acknowledged after %v", took.Round(time.Millisecond)))
	}
	return append(checks, ok("write", "acknowledged after %v", took.Round(100*time.Microsecond)))
}

func replicas(bucket string, q kv.Quorum) Check {
	const name = "JetStream"
	var behind []string
	for _, p := range q.Peers {
		switch {
		case p.Offline:
			behind = append(behind, p.Name+" is down")
		case !p.Current:
			behind = append(behind, fmt.Sprintf("%s lacks %d changes", p.Name, p.Lag))
		}
	}
	switch {
	case !q.OK:
		return failed(name, "start these servers: most of them must run and reach one another", "bucket %s: %s", bucket, strings.Join(behind, ", "))
	case len(behind) > 0:
		return warning(name, "start those that are down, and check the disks of the others. If one more goes down, all apps may stop", "bucket %s: %s", bucket, strings.Join(behind, ", "))
	case q.Servers < 3:
		return warning(name, "with three voters, or three NATS servers and replicas, one of them may go down",
			"bucket %s has %d replicas, and %s leads it: if a server goes down, all apps stop", bucket, q.Servers, q.Leader)
	}
	return ok(name, "bucket %s has its settings and %d replicas, led by %s", bucket, q.Servers, q.Leader)
}

// Voters returns the nodes that should have a copy of the records, or nil if the store does not say.
func Voters(ctx context.Context, s *kv.Store) []node.Name {
	q, err := s.Quorum(ctx)
	if err != nil {
		return nil // Bucket reports this error
	}
	names := []node.Name{node.Name(q.Leader)}
	for _, p := range q.Peers {
		names = append(names, node.Name(p.Name))
	}
	return names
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
		checks = append(checks, ok("nodes", "%d known, all up or left", len(d.Nodes)))
	}
	if len(versions) > 1 {
		checks = append(checks, warning("versions", "bring all nodes to the same", "%d different ones run", len(versions)))
	}
	for _, a := range d.Apps {
		for _, text := range troubles(d, &a) {
			checks = append(checks, warning("app "+string(a.Name), "see: regent why "+string(a.Name), "%s", text))
		}
	}
	return checks
}

// troubles says why a started app runs nowhere, or which of its standbys are not ready.
func troubles(d *status.Document, a *status.App) (texts []string) {
	switch {
	case a.Local() && a.State == status.AppFailed:
		return []string{"failed: " + a.Error}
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

// Copies asks each voter whether its copy of the records is complete. The JetStream leader can't
// tell: it counts a replica as current while that replica still loads data, or has just died. If the
// voters are not known, all nodes must answer. External servers are not checked.
func Copies(d *status.Document, voters []node.Name, ask func(node.Name) (*status.Document, error)) []Check {
	if d.Quorum.Mode != status.Embedded {
		return nil
	}
	if voters == nil {
		for _, n := range d.Nodes {
			voters = append(voters, n.Name)
		}
	}
	incomplete := make([]string, len(voters))
	var asked sync.WaitGroup
	for i, n := range slices.Sorted(slices.Values(voters)) {
		asked.Go(func() {
			if own, err := ask(n); err != nil {
				incomplete[i] = fmt.Sprintf("%s does not answer", n)
			} else if own.Quorum.Behind != "" {
				incomplete[i] = fmt.Sprintf("%s: %s", n, own.Quorum.Behind)
			}
		})
	}
	asked.Wait()
	incomplete = slices.DeleteFunc(incomplete, func(why string) bool { return why == "" })
	if len(incomplete) > 0 {
		return []Check{warning("copies", "stop no other voter until they are complete", "incomplete: %s", strings.Join(incomplete, "; "))}
	}
	if !d.Quorum.OK {
		return []Check{skipped("copies", "without a quorum, the voters can't compare their copies")}
	}
	return []Check{ok("copies", "every voter has a complete copy of the records")}
}

func quorum(d *status.Document) Check {
	if d.Quorum.OK {
		return ok("quorum", "%s sees %d servers, %s", d.Node, d.Quorum.Servers, d.Quorum.Mode)
	}
	return failed("quorum", "start the voters that are down: most of them must run and reach one another", "%s sees none", d.Node)
}
