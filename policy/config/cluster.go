package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// ErrTwoVoters: the configuration leads to two voters. That is an error, because both stop if one
// of them is lost.
var ErrTwoVoters = errors.New("two voters")

// Voters returns the voters, sorted. These nodes run JetStream. The first of these lists that is
// not empty counts:
//
//   - the key servers
//   - the first 1, 3 or 5 nodes in distributed, by name
//   - the first 1, 3 or 5 of the sync lists and self
//
// The arbiter is always a voter too. In the last two lists it counts as one of the 3 or 5. Errors
// are Diagnostics; they may wrap ErrTwoVoters.
func (c *Config) Voters(self node.Name) ([]node.Name, error) {
	voters, at := c.Servers, c.at.servers
	if len(voters) == 0 {
		voters, at = c.defaultVoters(self)
	}
	voters = slices.Clone(voters)
	if c.Arbiter != "" {
		voters, at = append(voters, c.Arbiter), c.at.arbiter
	}
	voters = sortedSet(voters)
	if len(voters) == 2 {
		return nil, twoVoters(at, voters)
	}
	return voters, nil
}

func (c *Config) defaultVoters(self node.Name) ([]node.Name, Position) {
	names, at := c.DistributedNodes(), c.at.distributed
	if len(names) == 0 {
		names, at = c.syncNodes(self), Position{}
	}
	odd := 0
	if c.Arbiter != "" {
		names = slices.DeleteFunc(names, func(n node.Name) bool { return n == c.Arbiter })
		odd = 1 // the arbiter makes the number odd again
	}
	for _, n := range []int{5, 3} {
		if len(names) >= n-odd {
			return names[:n-odd], at
		}
	}
	if len(names) == 2 {
		return names, at
	}
	return names[:min(1, len(names))], at
}

// syncNodes returns the nodes if no app is distributed: self and the sync lists, which don't contain
// the node itself.
func (c *Config) syncNodes(self node.Name) []node.Name {
	names := slices.Concat(c.Sync.Mandatory, c.Sync.Optional)
	if self != "" {
		names = append(names, self)
	}
	return sortedSet(names)
}

func twoVoters(at Position, voters []node.Name) Diagnostic {
	return Diagnostic{
		Position: at,
		Message:  fmt.Sprintf("two voters, %s and %s: the loss of either would stop both", voters[0], voters[1]),
		Hint:     "add arbiter: NODE on a third host, name one or three nodes in servers, or use an external NATS",
		cause:    ErrTwoVoters,
	}
}

// CheckNode checks whether a node can use this configuration. Its name must be short or long like
// the others, and a hidden node must not be in distributed. The error is a Diagnostic.
func (c *Config) CheckNode(self node.Name, hidden bool) error {
	for _, n := range c.at.nodes {
		if n.value.Long() != self.Long() {
			return Diagnostic{
				Position: n.at,
				Message:  fmt.Sprintf("%s is a %s name, but this node's, %s, is a %s one", n.value, nameKind(n.value), self, nameKind(self)),
				Hint:     "a cluster is all short names (--sname) or all long ones (--name)",
			}
		}
	}
	i := slices.IndexFunc(c.at.nodes, func(n located[node.Name]) bool { return n.value == self })
	if hidden && i >= 0 && slices.Contains(c.DistributedNodes(), self) {
		return Diagnostic{
			Position: c.at.nodes[i].at,
			Message:  fmt.Sprintf("%s is hidden and can't be in distributed", self),
			Hint:     "start it without --hidden, or take it out of the list",
		}
	}
	return nil
}

// PortMap returns the addresses of all nodes, sorted by name. The nodes of a host get ports in the
// order of their names, counted up from Ports. The key addresses overrides this. If nothing is
// distributed, self gets ports too, because a node is not in its own sync lists. resolve turns a
// host name into an address, so that two names of one machine count as one. nil: use host names as
// they are.
func (c *Config) PortMap(self node.Name, resolve func(host string) (string, error)) ([]Address, error) {
	nodes := c.Nodes()
	if len(c.Specs) == 0 && len(c.Servers) == 0 && self != "" {
		nodes = sortedSet(append(nodes, self))
	}
	hosts := map[string]string{}
	for _, h := range c.Hosts {
		hosts[h.Name] = h.Addr
	}
	configured := map[node.Name]Address{}
	for _, a := range c.Addresses {
		configured[a.Node] = a
	}
	count := map[string]int{} // nodes on each machine so far
	var out []Address
	for _, n := range nodes {
		host := cmp.Or(hosts[n.Host()], n.Host())
		machine := host
		if resolve != nil {
			var err error
			if machine, err = resolve(host); err != nil {
				return nil, fmt.Errorf("resolve host %q of %s: %w", host, n, err)
			}
		}
		a, err := c.address(n, host, count[machine], configured[n])
		if err != nil {
			return nil, err
		}
		count[machine]++
		out = append(out, a)
	}
	return out, collision(out)
}

// address returns the address of node number i on a host. Values in configured win.
func (c *Config) address(n node.Name, host string, i int, configured Address) (Address, error) {
	if c.Ports.Client+i > 65535 || c.Ports.Cluster+i > 65535 {
		return Address{}, fmt.Errorf("no port left for %s: %d nodes on host %s from %d and %d", n, i+1, host, c.Ports.Client, c.Ports.Cluster)
	}
	return Address{
		Node:    n,
		Client:  cmp.Or(configured.Client, joinPort(host, c.Ports.Client+i)),
		Cluster: cmp.Or(configured.Cluster, joinPort(host, c.Ports.Cluster+i)),
	}, nil
}

func joinPort(host string, port int) string {
	if strings.Contains(host, ":") && !strings.HasPrefix(host, "[") {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(port)
}

// collision returns an error if two servers have the same address.
func collision(addresses []Address) error {
	owner := map[string]node.Name{}
	for _, a := range addresses {
		for _, addr := range []string{a.Client, a.Cluster} {
			if other, taken := owner[addr]; taken {
				return fmt.Errorf("%s and %s would both use %s: move the bases in ports apart, or change addresses", other, a.Node, addr)
			}
			owner[addr] = a.Node
		}
	}
	return nil
}

// Timing returns the lease from the configuration, or the default for an embedded or external NATS.
// If lease and kv_outage don't fit together, the error is a Diagnostic.
func (c *Config) Timing(external bool) (policy.Lease, error) {
	ttl, outage := policy.EmbeddedTTL, policy.EmbeddedKVOutage
	if external {
		ttl, outage = policy.ExternalTTL, policy.ExternalKVOutage
	}
	at := c.at.kvOutage
	if c.Lease > 0 {
		ttl, at = c.Lease, c.at.lease
	}
	if c.KVOutage > 0 {
		outage = c.KVOutage
	}
	l := policy.NewLease(ttl, outage)
	if err := l.Validate(); err != nil {
		return policy.Lease{}, Diagnostic{Position: at, Message: err.Error(), cause: err}
	}
	return l, nil
}

// Digest returns the policy.Digest of this configuration.
func (c *Config) Digest(cluster string, voters []node.Name) string {
	return policy.Digest(cluster, voters, c.Specs)
}
