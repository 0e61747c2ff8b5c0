package config

// This file lets a reload add and remove machines.

import "slices"

// takeMachines gives next the keys that list the machines, unless a voter or this node would get another address.
// A removed entry changes no address, because the node keeps it for as long as that machine is a voter.
func (node Running) takeMachines(next, files *Config) {
	next.Sync = files.Sync // it counts only while a node boots
	if !slices.ContainsFunc(node.Addresses, func(a Address) bool { return files.Override(a) != a }) {
		next.Hosts, next.Addresses, next.at.hosts = files.Hosts, files.Addresses, files.at.hosts
	}
}
