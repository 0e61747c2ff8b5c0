package doctor

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Config checks the configuration of a node. The node's name may be empty. The voters of a running
// cluster replace those of the configuration.
func Config(c *config.Config, self node.Name, external bool, running []config.Address) []Check {
	checks := []Check{ok("configuration", "apps %d, nodes %s", len(c.Apps), names(c.Nodes()))}
	for _, w := range c.WarningsAndRefusals() {
		checks = append(checks, warning("configuration", w.Hint, "%s: %s", w.Position, w.Message))
	}
	l, err := c.Timing(external)
	if err != nil {
		checks = append(checks, failed("lease", "raise lease or lower kv_outage", "%v", err))
	} else if l.ShortIsDefault && len(c.Nodes()) < 3 {
		checks = append(checks, ok("lease", "%v, not %v: a short lease needs three nodes", l.TTL, l.Short))
	} else if why := c.WhyNoShortDefault(); external && c.Lease == 0 && why != "" {
		checks = append(checks, ok("lease", "%v, because %s", l.TTL, why))
	} else if l.Short > 0 && len(c.Nodes()) < 3 && (external || len(running) < 3) {
		checks = append(checks, warning("lease", "add a third node, or remove lease", "%v, not %v: a short lease needs three nodes", l.TTL, l.Short))
	} else if l.Short > 0 {
		checks = append(checks, ok("lease", "%v while two other nodes witness it, and otherwise %v. To see which holds, run: regent status", l.Short, l.TTL))
	} else {
		checks = append(checks, ok("lease", "%v: if a machine is lost, its apps start elsewhere after at most %v, or after their failover timeout if that is longer", l.TTL, l.FailoverMax()))
	}
	if self != "" && !slices.Contains(c.Nodes(), self) {
		checks = append(checks, warning("name", "to run apps on this node, start it with a name from the configuration", "%s is in no list of the configuration", self))
	}
	if external {
		return checks
	}
	voters, err := c.Voters(self)
	if running != nil {
		voters, err = nil, nil
		for _, a := range running {
			voters = append(voters, a.Node)
		}
	}
	if err != nil {
		return append(checks, failed("voters", "for details, run: regent config check FILE", "%v", err))
	}
	return append(checks, ok("voters", "%s", names(voters)))
}

func names(nodes []node.Name) string { return status.Join(nodes, ", ") }

// dialMax is the timeout for one port.
const dialMax = time.Second

// Ports checks that the ports of the other voters answer, and that the given node's ports are free. If
// that node already runs on this machine (runsHere), its ports must answer instead. The checks have the order of the addresses.
func Ports(ctx context.Context, addresses []config.Address, voters []node.Name, self node.Name, runsHere bool) []Check {
	ofVoters := slices.DeleteFunc(slices.Clone(addresses), func(a config.Address) bool { return !slices.Contains(voters, a.Node) })
	return async.Map(ofVoters, func(a config.Address) Check {
		if a.Node == self && !runsHere {
			return checkOwnPorts(a)
		}
		return checkPeerPorts(ctx, a)
	})
}

func checkOwnPorts(a config.Address) Check {
	name := "ports of " + string(a.Node)
	for _, addr := range []string{a.Client, a.Cluster} {
		_, port, err := net.SplitHostPort(addr)
		if err != nil {
			return failed(name, "give HOST:PORT", "%v", err)
		}
		l, err := net.Listen("tcp", ":"+port)
		switch {
		case errors.Is(err, syscall.EADDRINUSE):
			return failed(name, "stop the program that uses this port, or choose other ports. To find the program, run: ss -ltnp sport = :"+port, "%s is taken", addr)
		case err != nil:
			return failed(name, "let this user listen there, or choose another port", "%v", err)
		}
		_ = l.Close()
	}
	return ok(name, "%s and %s are free", a.Client, a.Cluster)
}

func checkPeerPorts(ctx context.Context, a config.Address) Check {
	name := "ports of " + string(a.Node)
	for _, addr := range []string{a.Client, a.Cluster} {
		if err := dial(ctx, addr); err != nil {
			return warning(name, trouble.ToStartNodes(a.Node)+". If the node runs, open its ports in the firewall", "%s does not answer (%v)", addr, err)
		}
	}
	return ok(name, "%s and %s answer", a.Client, a.Cluster)
}

// Listens reports whether some program accepts connections at this address.
func Listens(ctx context.Context, addr string) bool { return dial(ctx, addr) == nil }

func dial(ctx context.Context, addr string) error {
	c, err := (&net.Dialer{Timeout: dialMax}).DialContext(ctx, "tcp", addr)
	if err == nil {
		_ = c.Close()
	}
	return err
}
