package config

// This file finds addresses that no machine can have, and machines that lack one. Older versions run with such
// files, so these are warnings.

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/node"
)

// looksNumeric matches what is meant as an IPv4 address. No name in DNS ends with a number.
var looksNumeric = lazy.Compile(`^[\d.]+$|^(\d+\.){3}\w{1,3}$|\.\d+$`)

// warnAboutAddress takes an IP address or the name of a host.
func (d *decoder) warnAboutAddress(at Position, host string) {
	host = strings.Trim(host, "[]")
	_, err := netip.ParseAddr(host)
	switch {
	case err == nil || host == "":
	case strings.Contains(host, ":"):
		d.warnf(at, "%s is no IP address", tree.Clip(host)).Hint = "an address looks like 10.0.0.1 or fd00::1"
	case looksNumeric.MatchString(host):
		d.warnf(at, "%s is no IP address", tree.Clip(host)).Hint = "an IPv4 address has four numbers from 0 to 255, without leading zeros"
	case strings.HasPrefix(host, ".") || strings.Contains(host, ".."):
		d.warnf(at, "%s is no host name", tree.Clip(host)).Hint = "remove the extra dot"
	}
}

// splitURL returns the host and the port of a URL that matches webAddress.
func splitURL(url string) (host string, port int) {
	m := webAddress.FindStringSubmatch(url)
	if m == nil {
		return "", 0
	}
	port, _ = strconv.Atoi(strings.TrimPrefix(m[3], ":")) // 0 if there is none
	return m[2], port
}

func (d *decoder) warnAboutURL(v tree.Value) {
	host, port := splitURL(v.Text)
	if strings.Contains(host, "$") {
		v.Text = "${"
	}
	warnAboutExpansion(d, &v)
	d.warnAboutAddress(v.At, host)
	if port > maxPort {
		d.warnf(v.At, "there is no port %d", port).Hint = "the highest port is 65535"
	}
}

func (d *decoder) checkAddresses(c *Config) {
	if len(d.errors) > 0 {
		return // the names of the nodes may be incomplete
	}
	d.warnAboutLackingHosts(c)
	d.warnAboutHostAddresses(c)
	machines := c.nodesByIP()
	for _, a := range c.Apps {
		d.warnAboutFixedCheck(c, a, "ready", a.Checks.Ready, machines)
		d.warnAboutFixedCheck(c, a, "health", a.Checks.Health, machines)
		d.warnAboutForeignCheck(c, a, "ready", a.Checks.Ready)
		d.warnAboutForeignCheck(c, a, "health", a.Checks.Health)
	}
}

// warnAboutLackingHosts finds a typo in the name of a node, or a machine that was forgotten in "hosts".
func (d *decoder) warnAboutLackingHosts(c *Config) {
	complete := c.hostsSeemComplete()
	seen := map[string]bool{}
	for _, m := range c.at.nodes {
		host := m.node.Host()
		if seen[host] || len(d.warnings) > maxReports {
			continue
		}
		seen[host] = true
		d.warnAboutAddress(m.at, host)
		if !complete || !c.lacksAddress(m.node) {
			continue
		}
		w := d.warnf(m.at, "hosts has no entry for %s, the host of %s", host, m.node)
		w.Hint = "add its address to hosts"
		if similar := similarHost(host, sortedKeys(c.Hosts)); similar != "" {
			w.Hint = "did you mean " + m.node.Base() + "@" + similar + "? Otherwise " + w.Hint
		}
	}
}

// warnAboutHostAddresses compares the entries of "hosts". Several nodes of one machine may share a loopback address.
func (d *decoder) warnAboutHostAddresses(c *Config) {
	hasOwnPorts := map[string]bool{} // as behind one NAT
	for _, n := range sortedKeys(c.Addresses) {
		hasOwnPorts[n.Host()] = true
	}
	isRemote := func(host string) bool {
		ip, _ := netip.ParseAddr(c.Hosts[host])
		return ip.IsGlobalUnicast()
	}
	spansMachines := slices.ContainsFunc(sortedKeys(c.Hosts), isRemote)
	hostWith := map[string]string{}
	for _, host := range sortedKeys(c.Hosts) {
		at, address := c.at.hosts[host], strings.ToLower(c.Hosts[host])
		ip, err := netip.ParseAddr(address)
		if ip = ip.Unmap(); err == nil {
			address = ip.String()
		}
		switch other := hostWith[address]; {
		case ip.IsUnspecified() || ip.IsMulticast() || address == "255.255.255.255":
			d.warnf(at, "no machine has the address %s", address).Hint = "write the address at which the other machines reach " + host
		case ip.IsLoopback() || address == "localhost":
			if spansMachines {
				d.warnf(at, "the other machines can't reach %s at %s", host, address).Hint = "write the address of " + host + " in the machines' network"
			}
		case other != "" && !hasOwnPorts[host] && !hasOwnPorts[other]:
			d.warnf(at, "the hosts %s and %s have the same address, %s", other, host, address).Hint = "give each machine its own address"
		}
		hostWith[address] = host
	}
}

// warnAboutFixedCheck finds a check that asks the same machine, wherever the app runs.
func (d *decoder) warnAboutFixedCheck(c *Config, a App, key string, check policy.Check, machines map[netip.Addr]node.Name) {
	host := hostOfCheck(check)
	ip, _ := netip.ParseAddr(host)
	s, distributed := c.Spec(a.Name)
	if !distributed || host == "" || host == "localhost" || ip.IsLoopback() {
		return
	}
	isThere := func(n node.Name) bool {
		return n.Host() == cmp.Or(machines[ip].Host(), host) || c.Hosts[n.Host()] == host
	}
	nodes := s.Nodes()
	if elsewhere := slices.DeleteFunc(slices.Clone(nodes), isThere); len(elsewhere) > 0 && len(elsewhere) < len(nodes) {
		w := d.warnf(d.keyAt(a.Name, key+".http", key+".tcp"), "%s of %s asks the machine %s, also when %[2]s runs on %[4]s", key, a.Name, host, elsewhere[0])
		w.Hint = "ask localhost, or the app's floating_ip"
	}
}

// hostOfCheck returns "" for a check that asks no address.
func hostOfCheck(check policy.Check) string {
	ofURL, _ := splitURL(check.HTTP)
	ofTCP, _ := splitPort(check.TCP)
	return strings.Trim(cmp.Or(ofURL, ofTCP), "[]")
}

// warnAboutForeignCheck finds the address of another app in a block that was copied. The check passes while both apps
// are on one machine. An app without an address of its own may mean to ask the other one.
func (d *decoder) warnAboutForeignCheck(c *Config, a App, key string, check policy.Check) {
	ip, err := netip.ParseAddr(hostOfCheck(check))
	if err != nil || len(a.FloatingIPs) == 0 {
		return
	}
	isAsked := func(f FloatingIP) bool { return f.Address.Addr() == ip }
	for _, other := range c.Apps {
		if other.Name == a.Name || !slices.ContainsFunc(other.FloatingIPs, isAsked) || slices.Contains(c.Together(a.Name), other.Name) {
			continue
		}
		w := d.warnf(d.keyAt(a.Name, key+".http", key+".tcp"), "%s of %s asks %s, which is the floating_ip of %s", key, a.Name, ip, other.Name)
		w.Hint = fmt.Sprintf("ask %s, the address of %s itself", a.FloatingIPs[0].Address.Addr(), a.Name)
	}
}
