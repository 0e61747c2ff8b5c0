package config

// This file reads the keys "nodes" and "failover_timeout" of an app, and the words "all" and "each".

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
	each               bool // instead of groups
	timeout            policy.Timeout
	nodesAt, timeoutAt Position
}

// Both keys are printed under "distributed", so that the two forms give the same text. Only "regent config show" prints "each",
// so an app that gets this word does not restart.

func (e *ownEntry) nodesField() field {
	f := nodeGroups(&e.groups)
	f.allowed += ", " + code(each)
	readList := f.read
	f.read = func(d *decoder, v tree.Value, what string) {
		e.groups, e.each = nil, v.IsText() && v.Text == each
		if !e.each {
			readList(d, v, what)
		}
	}
	return f.at(&e.nodesAt).printIfUnset(func() bool { return true }, "")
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
		case e.each && e.timeoutAt != Position{}:
			d.errorf(e.timeoutAt, "%s has failover_timeout, but runs on each node", a.Name).Hint = "remove failover_timeout. Or write nodes: all for exactly one instance"
		case e.each:
			a.OnEachNode = true
			d.checkEach(*a, e.nodesAt)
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
		n := node.Name(cmp.Or(cmp.Or(bases...), defaultBase) + "@" + host)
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
