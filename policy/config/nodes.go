package config

// This file reads the keys "nodes" and "failover_timeout" of an app, the list "all", and host names in a list.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/node"
)

// ownEntry is an entry of "distributed" that stands inside its app. decoder.finish moves it to Config.Specs.
type ownEntry struct {
	groups             [][]node.Name
	timeout            policy.Timeout
	nodesAt, timeoutAt Position
}

// Both keys are printed under "distributed", so that the two forms give the same text.

func (e *ownEntry) nodesField() field {
	return nodeGroups(&e.groups).at(&e.nodesAt).printIfUnset(func() bool { return true }, "")
}

func (e *ownEntry) timeoutField() field {
	return timeout(&e.timeout, 0).at(&e.timeoutAt).printIfUnset(func() bool { return true }, "")
}

// allNodes notes the word "all", and returns what stands for it until the last file is read: one empty group.
func (d *decoder) allNodes(v tree.Value) [][]node.Name {
	d.config.at.all = v.At
	return [][]node.Name{{}}
}

func isAll(s policy.Spec) bool { return len(s.Groups) == 1 && len(s.Groups[0]) == 0 }

func isHostOnly(n node.Name) bool { return !strings.Contains(string(n), "@") }

// nodesOrHosts reads one group of a list. In YAML, a host name stands for its node until the last file is read.
func (d *decoder) nodesOrHosts(items []tree.Value, seen map[node.Name]Position) (names []node.Name) {
	for _, item := range items {
		host := node.Name(item.Text)
		if _, err := node.Parse("n@" + item.Text); err != nil || item.Erlang || !item.IsText() {
			names = append(names, d.nodes([]tree.Value{item}, "the list", seen)...)
			continue
		}
		names, d.hostsAt = append(names, host), put(d.hostsAt, host, item.At)
	}
	return names
}

// resolveHosts replaces each host name in the lists with the one node on that host.
func (d *decoder) resolveHosts(c *Config) {
	if len(d.hostsAt) == 0 {
		return
	}
	named, nodeOf := slices.DeleteFunc(c.Nodes(), isHostOnly), map[node.Name]node.Name{}
	bases, byHost := union(convert(named, node.Name.Base)), map[string][]node.Name{}
	for _, n := range named {
		byHost[n.Host()] = append(byHost[n.Host()], n)
	}
	for _, host := range slices.DeleteFunc(c.DistributedNodes(), func(n node.Name) bool { return !isHostOnly(n) }) {
		nodeOf[host] = d.nodeOn(c, string(host), byHost, bases)
	}
	for i := range c.Specs {
		s := &c.Specs[i]
		if isAll(*s) {
			continue
		}
		written, seen := s.Groups, map[node.Name]node.Name{}
		s.Groups = nil
		for _, group := range written {
			s.Groups = append(s.Groups, convert(group, func(word node.Name) node.Name {
				n := cmp.Or(nodeOf[word], word)
				if first, again := seen[n]; again {
					d.errorf(cmp.Or(d.hostsAt[word], d.hostsAt[first]), "node %s is repeated in the list of %s", n, s.App)
				}
				seen[n] = word
				return n
			}))
		}
	}
}

// nodeOn returns the node on a host. Like "all", it gives an entry of hosts a node with the name of the other nodes.
func (d *decoder) nodeOn(c *Config, host string, byHost map[string][]node.Name, bases []string) node.Name {
	there, at := byHost[host], d.hostsAt[node.Name(host)]
	n := cmp.Or(cmp.Or(there...), node.Name(cmp.Or(cmp.Or(bases...), "regent")+"@"+host))
	switch _, isKnown := c.Hosts[host]; {
	case len(there) > 1:
		d.errorf(at, "the host %s has several nodes: %s", host, join(there, plain)).Hint = "write the node's whole name"
	case len(there) == 1, isKnown && len(bases) <= 1:
		c.at.nodes = append(c.at.nodes, mention{n, at})
	case len(d.errors) > maxReports: // nobody would see the hint, which compares all hosts
	case host == "all":
		d.errorf(at, "all can't be part of a list").Hint = "write nodes: all"
	default:
		hint := "write the node's whole name, such as " + string(n) + ", or add the machine to hosts"
		if similar := MostSimilar(host, union(sortedKeys(byHost), sortedKeys(c.Hosts))); similar != "" && !isKnown {
			hint = "did you mean " + similar + "? Otherwise " + hint
		}
		d.errorf(at, "the file names no node on the host %s", host).Hint = hint
	}
	return n
}

// placeApps adds the lists inside of apps to Specs, and writes "all" out.
func (d *decoder) placeApps(c *Config) {
	listed := map[policy.App]bool{}
	for _, s := range c.Specs {
		listed[s.App] = true
	}
	for i := range c.Apps {
		a, e := &c.Apps[i], c.Apps[i].entry
		switch a.entry = (ownEntry{}); {
		case e.nodesAt == Position{} && e.timeoutAt == Position{}:
		case listed[a.Name]:
			d.errorf(cmp.Or(e.nodesAt, e.timeoutAt), "%s also has an entry in distributed", a.Name).Hint = "remove that entry, and keep nodes and failover_timeout in the app"
		case e.nodesAt == Position{}:
			d.errorf(e.timeoutAt, "%s has failover_timeout, but no nodes", a.Name).Hint = "add nodes: all, or a list of nodes"
		case e.groups != nil:
			c.Specs = append(c.Specs, policy.Spec{App: a.Name, Timeout: e.timeout, Groups: e.groups})
			c.at.distributed = cmp.Or(c.at.distributed, e.nodesAt)
		}
	}
	d.resolveHosts(c)
	if !slices.ContainsFunc(c.Specs, isAll) {
		return
	}
	all := d.machines(c)
	for i, s := range c.Specs {
		if isAll(s) {
			c.Specs[i].Groups = convert(all, func(n node.Name) []node.Name { return []node.Name{n} })
		}
	}
}

// machines returns the nodes that "all" stands for. Those of servers come first, and the others follow the order of hosts. So a machine
// that is added at the end does not take the apps. A host on which the files name no node gets one with the name of the other nodes.
func (d *decoder) machines(c *Config) []node.Name {
	named := c.Nodes()
	bases := union(convert(named, node.Name.Base))
	used := union(convert(slices.Concat(named, sortedKeys(c.Cookies)), func(n node.Name) string { return strings.ToLower(n.Host()) }))
	for _, host := range sortedKeys(c.Hosts) {
		if _, isUsed := slices.BinarySearch(used, strings.ToLower(host)); isUsed {
			continue // checkHosts warns about other capitals
		}
		at := d.entryAt[entryID{"hosts", host}]
		if len(bases) > 1 {
			d.errorf(at, "all can't include the host %s: the nodes have different names, and none is on that host", host).Hint = "name its node in sync.optional, or remove the host"
			continue
		}
		n := node.Name(cmp.Or(cmp.Or(bases...), "regent") + "@" + host)
		named, c.at.nodes = append(named, n), append(c.at.nodes, mention{n, at})
	}
	others := slices.DeleteFunc(union(named), func(n node.Name) bool {
		_, isServer := c.at.servers.nodes[n]
		return isServer || n == c.Arbiter
	})
	slices.SortStableFunc(others, func(a, b node.Name) int {
		x, y := d.entryAt[entryID{"hosts", a.Host()}], d.entryAt[entryID{"hosts", b.Host()}]
		return cmp.Or(slices.Index(c.at.files, x.File)-slices.Index(c.at.files, y.File), x.Line-y.Line, x.Column-y.Column)
	})
	all := slices.Concat(c.Servers, others)
	switch apps := len(slices.DeleteFunc(slices.Clone(c.Specs), func(s policy.Spec) bool { return !isAll(s) })); {
	case len(all) == 0:
		d.errorf(c.at.all, "all stands for no node, because the file names no machine").Hint = "name the machines, as in servers: [regent@a, regent@b, regent@c]"
	case apps*len(all) > maxPlaces:
		d.errorf(c.at.all, "%d apps on all %d nodes are too many", apps, len(all)).Hint = "give the apps shorter lists"
		return nil
	}
	return all
}

// maxPlaces bounds the memory for the lists that "all" stands for. The store has room for far fewer.
const maxPlaces = 1_000_000
