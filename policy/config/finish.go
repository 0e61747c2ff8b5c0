package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// finish fills in the defaults and checks the configuration as a whole.
func (d *decoder) finish() *Config {
	c := d.config
	if c.RulesGiven = c.Rules != ""; !c.RulesGiven {
		c.Rules = d.defaultRules()
	}
	c.Sync.Mandatory, c.Sync.Optional = values(d.mandatory.nodes), values(d.optional.nodes)
	c.Servers, c.at.servers = values(d.servers.nodes), d.servers.at
	c.Permissions = values(d.permissions)
	c.OverrideHosts()
	c.Env = mergeSections(c.Env)
	for _, n := range slices.Sorted(maps.Keys(d.addresses)) {
		c.Addresses = append(c.Addresses, d.addresses[n].value)
	}
	d.addCookies(c)
	d.addApps(c)
	d.setIncluded(c)
	d.addSpecs(c)
	d.addMentions(c)
	d.check(c)
	c.Warnings = sorted(d.warnings)
	return c
}

func values[T any](list []located[T]) []T {
	var out []T
	for _, e := range list {
		out = append(out, e.value)
	}
	return out
}

// mergeSections sorts the sections and their keys. The last value of a key wins.
func mergeSections(list []Section) []Section {
	list = combine(list, func(a, b Section) int { return strings.Compare(a.App, b.App) }, func(dst *Section, src Section) {
		dst.Values = append(dst.Values, src.Values...)
	})
	for i := range list {
		list[i].Values = combine(list[i].Values, func(a, b Value) int { return strings.Compare(a.Key, b.Key) }, replace)
	}
	return list
}

// combine sorts a list and merges equal elements. Later elements win.
func combine[T any](list []T, order func(a, b T) int, merge func(dst *T, src T)) []T {
	slices.SortStableFunc(list, order)
	var out []T
	for _, x := range list {
		if last := len(out) - 1; last >= 0 && order(out[last], x) == 0 {
			merge(&out[last], x)
			continue
		}
		out = append(out, x)
	}
	return out
}

func replace[T any](dst *T, src T) { *dst = src }

// addCookies adds the nodes of other clusters. Each needs a file and a server.
func (d *decoder) addCookies(c *Config) {
	for _, n := range slices.Sorted(maps.Keys(d.cookies)) {
		f := d.cookies[n]
		if f.value.File == "" || f.value.Server == "" {
			d.errorf(f.at, "write {file: FILE, server: URL}", "the cookie of %s needs a file and a server", n)
		}
		c.Cookies = append(c.Cookies, f.value)
	}
}

// addApps adds the definitions of all apps, sorted by name. An app that is only in distributed gets
// defaults.
func (d *decoder) addApps(c *Config) {
	for _, e := range d.distributed {
		if d.apps[e.app] == nil {
			d.apps[e.app] = new(newDefinition(e.app))
		}
		d.apps[e.app].Local = false
	}
	for _, app := range slices.Sorted(maps.Keys(d.apps)) {
		c.Apps = append(c.Apps, d.apps[app].complete(c.Rules))
	}
}

// addSpecs adds the specifications, sorted by app.
func (d *decoder) addSpecs(c *Config) {
	for _, e := range d.distributed {
		var groups [][]node.Name
		for _, g := range e.groups {
			groups = append(groups, values(g))
		}
		c.Specs = append(c.Specs, c.Distribute(e.app, e.timeout, groups))
	}
	slices.SortFunc(c.Specs, func(a, b policy.Spec) int { return strings.Compare(string(a.App), string(b.App)) })
}

// addMentions collects all nodes with their positions.
func (d *decoder) addMentions(c *Config) {
	for _, e := range d.distributed {
		c.at.nodes = append(c.at.nodes, slices.Concat(e.groups...)...)
	}
	c.at.nodes = slices.Concat(c.at.nodes, d.mandatory.nodes, d.optional.nodes, d.servers.nodes)
	if c.Arbiter != "" {
		c.at.nodes = append(c.at.nodes, located[node.Name]{c.Arbiter, c.at.arbiter})
	}
	for _, a := range c.Addresses {
		c.at.nodes = append(c.at.nodes, located[node.Name]{a.Node, d.addresses[a.Node].at})
	}
}

// check checks keys against each other.
func (d *decoder) check(c *Config) {
	d.checkKinds(c)
	d.checkArbiter(c)
	d.checkSync(c)
	d.checkPermissions(c)
	d.checkLocal(c)
	if c.Ports.Client == c.Ports.Cluster {
		at := cmp.Or(c.at.clusterPort, c.at.clientPort)
		d.errorf(at, "", "ports.client and ports.cluster are both %d", c.Ports.Client)
	}
	if len(c.Servers) == 2 && c.Arbiter == "" {
		d.add(twoVoters(c.at.servers, c.Servers))
	}
}

// checkKinds returns an error if short and long names are mixed: in Erlang such nodes never
// connect.
func (d *decoder) checkKinds(c *Config) {
	for _, n := range c.at.nodes {
		first := c.at.nodes[0]
		if n.value.Long() != first.value.Long() {
			d.errorf(n.at, "a cluster is all short names (-sname) or all long ones (-name)",
				"%s is a %s name, but %s at %v is a %s one", n.value, nameKind(n.value), first.value, first.at, nameKind(first.value))
			return
		}
	}
}

func nameKind(n node.Name) string {
	if n.Long() {
		return "long"
	}
	return "short"
}

func (d *decoder) checkArbiter(c *Config) {
	switch {
	case c.Arbiter == "":
	case slices.Contains(c.Servers, c.Arbiter):
		d.errorf(c.at.arbiter, "", "arbiter %s is also in servers", c.Arbiter)
	case slices.Contains(c.DistributedNodes(), c.Arbiter):
		d.errorf(c.at.arbiter, "an arbiter is only a voter and runs no app", "arbiter %s is also in distributed", c.Arbiter)
	}
}

func (d *decoder) checkSync(c *Config) {
	for _, list := range []nodeList{d.mandatory, d.optional} {
		if !c.Sync.Defined && len(list.nodes) > 0 {
			d.warnf(list.at, "give a timeout, or infinity", "the list has no effect: without sync_nodes_timeout nothing is waited for")
		}
	}
	mandatory := sortedSet(c.Sync.Mandatory)
	for _, n := range d.optional.nodes {
		if _, also := slices.BinarySearch(mandatory, n.value); also {
			d.warnf(n.at, "", "%s is mandatory already", n.value)
		}
	}
}

func (d *decoder) checkPermissions(c *Config) {
	for _, p := range d.permissions {
		if _, ok := c.App(p.value.App); !ok {
			d.warnf(p.at, "", "the permission has no effect unless a program registers or loads %s", p.value.App)
		}
	}
}

// checkLocal warns about apps with a command that are not in distributed, if other apps are. The
// user may have forgotten the entry, and then every machine runs a copy.
func (d *decoder) checkLocal(c *Config) {
	part := func(app policy.App) bool {
		return slices.ContainsFunc(c.Apps, func(a App) bool { return slices.Contains(a.Included, app) })
	}
	for _, a := range c.Apps {
		if len(c.Specs) > 0 && a.Local && len(a.Command) > 0 && !part(a.Name) {
			d.warnf(c.at.distributed, "if only one copy may run, give it a list there", "%s is not in distributed: every node that starts it runs a copy", a.Name)
		}
	}
}
