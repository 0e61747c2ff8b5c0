// Package config (not for users) reads the configuration of a node from Erlang .config files and YAML files.
//
// keys.go has every key and says how to add one. docs/configuration.md explains the files to users.
// This package does no I/O: the files come from a [Reader].
//
// Only the names in the API of package manager are meant for users.
package config

import (
	"cmp"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// App returns the definition of an app. Every distributed app has one, maybe with defaults only.
func (c *Config) App(app policy.App) (*App, bool) {
	i, ok := slices.BinarySearchFunc(c.Apps, app, func(a App, name policy.App) int { return cmp.Compare(a.Name, name) })
	if !ok {
		return nil, false
	}
	return &c.Apps[i], true
}

// Nodes returns the nodes in the keys "distributed", "sync", "servers", "arbiter" and "addresses", sorted.
func (c *Config) Nodes() []node.Name {
	return union(c.DistributedNodes(), c.Sync.Mandatory, c.Sync.Optional, c.Servers, sortedKeys(c.Addresses), []node.Name{c.Arbiter})
}

// DistributedNodes returns the nodes in the key "distributed", sorted.
func (c *Config) DistributedNodes() []node.Name {
	return union(convert(c.Specs, func(s policy.Spec) []node.Name { return s.Nodes() })...)
}

// union returns the names of all lists, sorted, without repeats and without the empty name.
func union[T ~string](lists ...[]T) []T {
	all := slices.DeleteFunc(slices.Concat(lists...), func(name T) bool { return name == "" })
	slices.Sort(all)
	return slices.Compact(all)
}

// OverrideHosts adds hosts from flags or the environment. They replace hosts with the same name.
func (c *Config) OverrideHosts(hosts map[string]string) {
	maps.Copy(c.Hosts, hosts)
	for _, host := range sortedKeys(hosts) {
		c.at.origin.hosts = put(c.at.origin.hosts, host, hosts[host])
	}
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
