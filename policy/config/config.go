// Package config reads the configuration of a node from Erlang .config files and YAML files.
//
// keys.go has every key and says how to add one. docs/configuration.md explains the files to users.
// This package does no I/O: the files come from a [Reader].
package config

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// App returns the definition of an app. Every distributed app has one, maybe with defaults only.
func (c *Config) App(app policy.App) (*App, bool) { return find(c.Apps, string(app)) }

// Section returns the environment of an application.
func (c *Config) Section(app string) ([]Value, bool) {
	if s, ok := find(c.Env, app); ok {
		return s.Values, true
	}
	return nil, false
}

// Nodes returns the nodes in distributed, the sync lists, servers, arbiter and addresses, sorted.
func (c *Config) Nodes() []node.Name {
	addressed := convert(c.Addresses, func(a Address) node.Name { return a.Node })
	return nodeSet(c.DistributedNodes(), c.Sync.Mandatory, c.Sync.Optional, c.Servers, addressed, []node.Name{c.Arbiter})
}

// DistributedNodes returns the nodes in distributed, sorted.
func (c *Config) DistributedNodes() []node.Name {
	return nodeSet(convert(c.Specs, func(s policy.Spec) []node.Name { return s.Nodes() })...)
}

// nodeSet returns the sorted union of lists, without the empty name.
func nodeSet(lists ...[]node.Name) []node.Name {
	all := slices.DeleteFunc(slices.Concat(lists...), func(n node.Name) bool { return n == "" })
	slices.Sort(all)
	return slices.Compact(all)
}

// OverrideHosts adds hosts from flags or the environment. They replace hosts with the same name.
func (c *Config) OverrideHosts(hosts ...Host) {
	for _, h := range hosts {
		c.Hosts = put(c.Hosts, h)
	}
}

// named is an element of a list that is sorted by name.
type named interface{ name() string }

func (a App) name() string        { return string(a.Name) }
func (a Address) name() string    { return string(a.Node) }
func (f Foreign) name() string    { return string(f.Node) }
func (h Host) name() string       { return h.Name }
func (p Permission) name() string { return string(p.App) }
func (s Section) name() string    { return s.App }
func (v Variable) name() string   { return v.Name }

func compareName[T named](e T, name string) int { return cmp.Compare(e.name(), name) }

func find[T named](list []T, name string) (*T, bool) {
	if i, ok := slices.BinarySearchFunc(list, name, compareName); ok {
		return &list[i], true
	}
	return nil, false
}

// put merges elements with different names into a copy of list. They replace those of the same name.
func put[T named](list []T, elements ...T) []T {
	slices.SortFunc(elements, func(a, b T) int { return compareName(a, b.name()) })
	merged := slices.Grow([]T(nil), len(list)+len(elements))
	for _, e := range elements {
		i, replaces := slices.BinarySearchFunc(list, e.name(), compareName)
		merged = append(append(merged, list[:i]...), e)
		if replaces {
			i++
		}
		list = list[i:]
	}
	return append(merged, list...)
}
