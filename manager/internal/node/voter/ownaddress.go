package voter

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy/trouble"
)

// WatchAddress reports for as long as the machine lacks an address at which the others seek this voter. Nothing else
// would show that, because the voter's outgoing connections still work. An empty text ends the report.
func (s *Seat) WatchAddress(ctx context.Context, report func(trouble.Trouble)) {
	var seen []string
	for had, lost := (ownHosts{}), ""; ctx.Err() == nil; bus.SleepToBeat(ctx, 5*time.Second) {
		hosts := s.hosts()
		own, err := machineAddresses()
		if err != nil || lost == "" && slices.Equal(seen, slices.Concat(hosts, own)) { // spares the DNS
			continue
		}
		seen = slices.Concat(hosts, own)
		now := had.lost(roster.LookUp(ctx, hosts), own)
		if now == lost {
			continue
		}
		if lost = now; lost == "" {
			report(trouble.Trouble{Kind: trouble.VoterAddress})
			continue
		}
		const hint = "Give the machine that address again, and make it a fixed one. If a host name leads to the new address, restart the node instead"
		s.Roster.Log.Warn("this machine no longer has the address of its voter", "address", lost, "hint", hint)
		text := fmt.Sprintf("the machine no longer has the address %s, so nobody can connect to this voter", lost)
		report(trouble.Trouble{Kind: trouble.VoterAddress, Text: text, Advice: hint})
	}
}

// hosts returns where the server listens, and where the others seek it.
func (s *Seat) hosts() (hosts []string) {
	server := s.Server.Load()
	if server == nil {
		return nil
	}
	if u, err := url.Parse(server.ClientURL()); err == nil {
		hosts = append(hosts, u.Hostname())
	}
	for _, seat := range s.Roster.Seats(s.Roster.Get()) {
		for _, addr := range []string{seat.Client, seat.Cluster} {
			if host, _, err := net.SplitHostPort(addr); err == nil && seat.Node == s.Roster.Self {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}

func machineAddresses() (ips []string, _ error) {
	all, err := net.InterfaceAddrs()
	for _, a := range all {
		if subnet, ok := a.(*net.IPNet); ok {
			ips = append(ips, subnet.IP.String())
		}
	}
	return ips, err
}

// ownHosts are the hosts that have meant this machine at some time. Behind NAT, the voter's host never does.
type ownHosts map[string]bool

// lost returns the address of a host that no longer means this machine, or "".
func (had ownHosts) lost(hosts map[string][]string, own []string) (address string) {
	isOwn := func(text string) bool {
		ip := net.ParseIP(text)
		return ip.IsLoopback() || slices.Contains(own, ip.String())
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		if ips := hosts[host]; slices.ContainsFunc(ips, isOwn) {
			had[host] = true
		} else if had[host] && len(ips) > 0 {
			address = ips[0]
		}
	}
	return address
}
