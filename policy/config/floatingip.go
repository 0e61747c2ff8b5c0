package config

import (
	"cmp"
	"errors"
	"net/netip"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/node"
)

// ErrNodeAddress is the cause of a warning that "regent config check" and a reload treat as an error.
// A node still boots with such a file, as in version 0.2.0.
var ErrNodeAddress = errors.New("a floating_ip is the address of a node")

// FloatingIP is an address that moves with an app.
type FloatingIP struct {
	Address   netip.Prefix
	Interface string // empty: the interface whose subnet contains the address
}

// Defined reports whether the files say what to run. Otherwise a Go program must register the app.
func (a App) Defined() bool { return a.HasProcesses() || len(a.FloatingIPs) > 0 || len(a.Mounts) > 0 }

// HasWork reports whether a node has anything to do for the app, even if no Go program has registered it.
// The key "announce" is enough for that. But it often belongs to an app in Go, so it gives the app no defaults of a command.
func (a App) HasWork() bool { return a.Defined() || len(a.Announce.Command) > 0 }

// floatingIPs returns the field for one entry or a list. An entry is an address, or a mapping.
func floatingIPs(dst *[]FloatingIP) field {
	format := func(ip FloatingIP) string {
		if ip.Interface == "" {
			return quote(ip.Address.String())
		}
		return inline(ip.keys()).print()
	}
	f := bind(dst, "address, or a list", func(ips []FloatingIP) string { return "[" + join(ips, format) + "]" },
		func(d *decoder, v tree.Value, what string) []FloatingIP {
			items := []tree.Value{v}
			if v.IsList() && !v.IsMapping() {
				items = d.list(v, what)
			}
			return convert(items, func(item tree.Value) (ip FloatingIP) {
				if item.IsMapping() {
					d.object(item, what, what+".", ip.keys())
				} else {
					ip.Address = d.ipAddress(item, what)
				}
				if !ip.Address.IsValid() && len(d.errors) == 0 {
					d.errorf(item.At, "floating_ip has no address").Hint = "write {address: 10.0.0.9/24, interface: eth0}"
				}
				return ip
			})
		})
	f.keys = new(FloatingIP).keys()
	return f.printIfUnset(func() bool { return len(*dst) == 0 }, "")
}

func ipAddress(dst *netip.Prefix) field {
	return bind(dst, "`IP`, `IP/BITS`", func(p netip.Prefix) string { return quote(p.String()) }, (*decoder).ipAddress).
		printIfUnset(func() bool { return !dst.IsValid() }, "")
}

func (d *decoder) ipAddress(v tree.Value, what string) netip.Prefix {
	s := d.text(v, "an IP address for "+what)
	p, _ := netip.ParsePrefix(s)
	if a, err := netip.ParseAddr(s); err == nil && a.Zone() == "" {
		p = netip.PrefixFrom(a, a.BitLen())
	}
	switch a := p.Addr(); {
	case s == "":
	case !p.IsValid():
		d.expected(v, "an IP address such as 10.0.0.9/24 for "+what)
	case !a.IsGlobalUnicast() || a.Is4In6():
		d.errorf(v.At, "%v can't move between machines", a).Hint = "use a free address of the machines' network"
	case a.Is4() && p.Bits() < 31 && !(p.Contains(a.Prev()) && p.Contains(a.Next())):
		d.errorf(v.At, "%v is the first or the last address of its subnet", p).Hint = "use an address in between"
	}
	return p
}

// checkUnitsAndAddresses refuses a unit beside a command, and a unit or an address that two apps share.
func (d *decoder) checkUnitsAndAddresses(c *Config) {
	owners, nodeAt := map[string]policy.App{}, c.nodesByIP()
	for _, a := range c.Apps {
		at := d.entryAt[entryID{"apps", string(a.Name)}]
		owned := convert(a.FloatingIPs, func(ip FloatingIP) string { return "floating_ip " + ip.Address.Addr().String() })
		if a.Unit != "" {
			owned = append(owned, "unit "+a.Unit)
		}
		if a.Unit != "" && len(a.Command) > 0 {
			d.errorf(at, "%s has both a unit and a command", a.Name).Hint = "remove one of them"
		}
		for _, ip := range a.FloatingIPs {
			if n := nodeAt[ip.Address.Addr()]; n != "" {
				w := d.warnf(at, "the floating_ip of %s can't move: %v is the address of %s", a.Name, ip.Address.Addr(), n)
				w.Hint, w.cause = "use a free address of the machines' network", ErrNodeAddress
			}
		}
		for _, thing := range owned {
			if first, taken := owners[thing]; taken {
				d.errorf(at, "%s has %s, which %s has already", a.Name, thing, first).Hint = "list it once. The key with keeps apps together"
			}
			owners[thing] = a.Name
		}
	}
}

// nodesByIP returns the nodes whose IP addresses are in the files.
func (c *Config) nodesByIP() map[netip.Addr]node.Name {
	nodes := map[netip.Addr]node.Name{}
	for _, n := range c.Nodes() {
		for _, text := range []string{cmp.Or(c.Hosts[n.Host()], n.Host()), c.Addresses[n].Client, c.Addresses[n].Cluster} {
			if ip, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
				nodes[ip] = n
			} else if withPort, err := netip.ParseAddrPort(text); err == nil {
				nodes[withPort.Addr()] = n
			}
		}
	}
	return nodes
}
