package doctor

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// This file turns the troubles of the status into checks.

// Cluster checks the status of the cluster, without the names of "regent run".
func Cluster(d *status.Document) []Check {
	ofNodes := *d
	ofNodes.Singletons = nil
	troubles := explain.Troubles(&ofNodes)
	var checks []Check
	if d.Quorum.OK {
		checks = append(checks, Quorum(d))
	}
	aboutNodes := func(t trouble.Trouble) bool { return t.Kind.Row().Topic == "nodes" }
	if len(d.Quorum.Down()) == 0 && !slices.ContainsFunc(troubles, aboutNodes) {
		checks = append(checks, ok("nodes", "%d known; each is up or has left the cluster", len(d.Nodes)))
	}
	if short := d.NodesWhere(func(n status.Node) bool { return n.ShortLeaseMS > 0 && n.LeaseReason == "" }); len(short) > 0 {
		checks = append(checks, ok("lease", "%v holds for %s", time.Duration(d.FindNode(short[0]).LeaseMS)*time.Millisecond, names(short)))
	}
	for _, n := range d.Nodes {
		if n.LeaseReason == "" || !n.ShortIsDefault { // a lease that a file asks for is among the troubles
			continue
		}
		if long := ok("lease", "%s", explain.WhyLongLease(d, n)); !slices.Contains(checks, long) {
			checks = append(checks, long)
		}
	}
	for _, line := range explain.Asides(d) {
		checks = append(checks, ok("cluster", "%s", line))
	}
	const listedMax = 10 // with more lines about apps, the line about the quorum would scroll away
	if down := troubles.At(trouble.Down); !d.Quorum.OK && len(down) > listedMax {
		beyondApp := func(t trouble.Trouble) bool { return t.App == "" || t.Kind.Row().Topic != "" }
		checks = append(checks, checksOf(troubles.Where(beyondApp))...)
		return append(checks, failed("apps", "fix the quorum first. To list the apps, run: regent status", "%d apps should run, but there is no quorum", len(down)))
	}
	return append(checks, checksOf(troubles)...)
}

// Quorum checks that enough voters are up.
func Quorum(d *status.Document) Check {
	if lost := explain.Troubles(d).Of(trouble.NoQuorum); len(lost) > 0 {
		return checkOf(lost[0])
	}
	return ok("quorum", "%s sees a quorum (servers: %d, %s)", d.Node, d.Quorum.Servers, d.Quorum.Mode)
}

func checksOf(troubles trouble.List) (checks []Check) {
	for _, t := range troubles {
		if c := checkOf(t); !t.Implied && !slices.Contains(checks, c) {
			checks = append(checks, c)
		}
	}
	return checks
}

func checkOf(t trouble.Trouble) Check {
	row := t.Kind.Row()
	name, text := strings.ReplaceAll(row.Topic, "{node}", string(t.Node)), t.Text
	if name == "" && t.App != "" {
		name, text = "app "+t.Subject(), t.Brief()
	}
	c := Check{Kind: t.Kind, Name: cmp.Or(name, "cluster"), Result: Warning, Detail: cmp.Or(t.Diagnosis, text), Hint: cmp.Or(t.Steps, t.Advice)}
	if row.Fails {
		c.Result = Failed
	}
	return c
}
