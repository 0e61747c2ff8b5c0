package rig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/port"
)

// Addresses has the addresses of voters, by their full names.
type Addresses map[string]Address

// Address says where a voter listens.
type Address struct{ Client, Cluster string }

// NewAddresses reserves ports on the loopback address for some nodes.
func NewAddresses(t testing.TB, nodes ...string) Addresses {
	t.Helper()
	a := Addresses{}
	for _, n := range nodes {
		a.Place(t, n)
	}
	return a
}

// Place gives a node new ports.
func (a Addresses) Place(t testing.TB, node string) {
	t.Helper()
	free := port.Addrs(t, 2)
	a[node] = Address{free[0], free[1]}
}

// YAML returns the key "addresses" of a configuration.
func (a Addresses) YAML() string {
	var b strings.Builder
	b.WriteString("addresses:\n")
	for _, n := range slices.Sorted(maps.Keys(a)) {
		fmt.Fprintf(&b, "  %s: {client: %q, cluster: %q}\n", n, a[n].Client, a[n].Cluster)
	}
	return b.String()
}
