package doctor

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/regent/regent/policy/trouble"
)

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

// replicas leaves dead and lagging replicas to the troubles, which need a quorum.
func replicas(bucket string, q kv.Quorum, down []node.Name) Check {
	const name = "JetStream"
	var lost []string
	for _, p := range q.Peers {
		if p.Offline || slices.Contains(down, node.Name(p.Name)) {
			lost = append(lost, p.Name+" is down")
		}
	}
	switch {
	case !q.OK:
		return failed(name, "start these servers. A majority of all servers must run and reach one another", "bucket %s: %s", bucket, strings.Join(lost, ", "))
	case q.Servers < 3:
		return warning(name, "use three voters, or three NATS servers with three replicas. Then one of them may go down",
			"bucket %s has too few replicas (%d, led by %s): if a server goes down, all apps stop", bucket, q.Servers, q.Leader)
	}
	return ok(name, "bucket %s has the right settings and %d replicas, led by %s", bucket, q.Servers, q.Leader)
}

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
		return []Check{warning("copies", trouble.ToAwaitCopies, "incomplete: %s", strings.Join(incomplete, "; "))}
	}
	if !d.Quorum.OK {
		return []Check{skipped("copies", "without a quorum, the voters can't compare their replicas")}
	}
	return []Check{ok("copies", "every voter has a complete replica of the records")}
}
