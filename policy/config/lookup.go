package config

import (
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Distribute returns the specification of a distributed app. The app may be distributed by the
// files, or later by application:load/2. The settings come from the configuration.
func (c *Config) Distribute(app policy.App, timeout policy.Timeout, groups [][]node.Name) policy.Spec {
	def, ok := c.App(app)
	if !ok {
		def = new(newDefinition(app).complete(c.Rules))
	}
	return policy.Spec{
		App: app, Timeout: timeout, Groups: groups, Takeover: def.Takeover, FullStart: def.FullStart,
		StartPhases: c.Phases(app), OnCrashLoop: def.OnCrashLoop, Rules: c.Rules,
	}
}

// Spec returns the specification of a distributed app.
func (c *Config) Spec(app policy.App) (*policy.Spec, bool) {
	i, found := slices.BinarySearchFunc(c.Specs, app, func(s policy.Spec, a policy.App) int {
		return strings.Compare(string(s.App), string(a))
	})
	if !found {
		return nil, false
	}
	return &c.Specs[i], true
}

// App returns the definition of an app. Every distributed app has one, maybe with defaults only.
func (c *Config) App(app policy.App) (*App, bool) {
	i, found := slices.BinarySearchFunc(c.Apps, app, func(d App, a policy.App) int {
		return strings.Compare(string(d.Name), string(a))
	})
	if !found {
		return nil, false
	}
	return &c.Apps[i], true
}

// Section returns the environment of an application.
func (c *Config) Section(app string) ([]Value, bool) {
	i, found := slices.BinarySearchFunc(c.Env, app, func(s Section, a string) int {
		return strings.Compare(s.App, a)
	})
	if !found {
		return nil, false
	}
	return c.Env[i].Values, true
}

// Nodes returns all nodes in the configuration, sorted: from distributed, the sync lists, servers,
// arbiter and addresses.
func (c *Config) Nodes() []node.Name {
	names := c.DistributedNodes()
	names = append(names, c.Sync.Mandatory...)
	names = append(names, c.Sync.Optional...)
	names = append(names, c.Servers...)
	if c.Arbiter != "" {
		names = append(names, c.Arbiter)
	}
	for _, a := range c.Addresses {
		names = append(names, a.Node)
	}
	return sortedSet(names)
}

// DistributedNodes returns the nodes of all specifications, sorted.
func (c *Config) DistributedNodes() []node.Name {
	var names []node.Name
	for i := range c.Specs {
		names = append(names, c.Specs[i].Nodes()...)
	}
	return sortedSet(names)
}

func sortedSet[T ~string](names []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// OverrideHosts adds hosts from flags or the environment. They replace hosts of the files with the
// same name.
func (c *Config) OverrideHosts(hosts ...Host) {
	c.Hosts = combine(slices.Concat(c.Hosts, hosts), func(a, b Host) int { return strings.Compare(a.Name, b.Name) }, replace)
}
