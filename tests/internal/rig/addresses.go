package rig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/port"
)

// The default lease of 3 s can run out on a busy machine. Then the app starts again with another epoch.
const (
	LongLease  = "lease: 20s\n" // a configuration of the rig has this lease unless it names another
	ShortLease = "lease: 8s\n"  // for a test that waits for the end of a lease
)

// complete adds the lease, the host lxw and the addresses to a YAML configuration.
func complete(yaml string, a Addresses) string {
	if yaml += "\n"; !strings.Contains("\n"+yaml, "\nlease:") {
		yaml += LongLease
	}
	return yaml + "hosts: {lxw: 127.0.0.1}\n" + a.YAML()
}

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
