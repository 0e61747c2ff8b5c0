package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/policy/node"
)

// What if a host name has no address? No such name ends a node. The node uses the last address
// that it has seen, also after a restart, and asks again at each dial.

const (
	hostsFile    = "hosts.json"
	lookupMax    = 500 * time.Millisecond
	firstBootMax = 6 * time.Second // the resolver needs 5 s to skip a silent DNS server
	hintHost     = "correct the name in DNS or /etc/hosts. Or give the address with --host NAME=ADDRESS, in REGENT_HOSTS, or under the configuration key hosts"
)

// machines returns the resolver for the port map. A host without an address counts as a machine of its own.
// Only the first boot waits for a slow DNS: later, the voters have stored their ports.
func (o *Options) machines() func(host string) (string, error) {
	var earlier map[string][]string
	if _, err := readJSON(filepath.Join(o.DataDir, hostsFile), &earlier); err == nil {
		resolve.Recall(earlier)
	}
	within := lookupMax
	if _, err := os.Stat(filepath.Join(o.DataDir, rosterFile)); err != nil {
		within = firstBootMax
	}
	var hosts []string
	for _, n := range append(o.Config.Nodes(), node.Name(o.Name)) {
		if a := o.Config.Addresses[n]; a.Client == "" || a.Cluster == "" {
			hosts = append(hosts, cmp.Or(o.Config.Hosts[n.Host()], n.Host()))
		}
	}
	found := resolve.All(context.Background(), within, hosts...)
	return func(host string) (string, error) { return append(found[host], host)[0], nil }
}

// hosts returns the hosts of the voters, and those of the port map.
func (r *roster) hosts() (voters, all []string) {
	for _, s := range r.seats(r.get()) {
		voters = append(voters, hostOf(s.Client), hostOf(s.Cluster))
	}
	for _, a := range r.addresses {
		all = append(all, hostOf(a.Client))
	}
	return voters, slices.Compact(slices.Sorted(slices.Values(append(all, voters...))))
}

// keepHosts stores the addresses of the voters for the next boot, and warns once of each voter without an address.
func (r *roster) keepHosts(ctx context.Context) {
	stored, warned := map[string][]string{}, map[string]bool{}
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, time.Minute) {
		hosts, _ := r.hosts()
		found := resolve.All(ctx, firstBootMax, hosts...)
		for _, host := range hosts {
			if found[host] == nil && !warned[host] && ctx.Err() == nil {
				warned[host] = true
				r.log.Warn("the host of a voter has no address: the node keeps asking", "host", host, "hint", hintHost)
			}
		}
		maps.DeleteFunc(found, func(host string, addrs []string) bool { return addrs[0] == host })
		if text, _ := json.Marshal(found); !maps.EqualFunc(found, stored, slices.Equal) && replaceFile(filepath.Join(r.dir, hostsFile), text) == nil {
			stored = found
		}
		bus.SleepToBeat(ctx, pause)
	}
}

var errNoAddress = errors.New("the host name has no address")

// bindAddress returns the IP address and the port on which this machine listens for addr. If the name means
// nothing here or a loopback address, but the other nodes are elsewhere, that is all interfaces. This is so on
// Debian, where a machine's own name means 127.0.1.1. The address of a flag is never widened.
func (r *roster) bindAddress(ctx context.Context, addr string, fromFlag bool) (string, error) {
	host, port, _ := net.SplitHostPort(addr)
	own := resolve.All(ctx, firstBootMax, host)[host]
	if !fromFlag && net.ParseIP(host) == nil && host != "localhost" && !slices.ContainsFunc(own, isRemote) && r.othersAreElsewhere(ctx, host, own) {
		return OnAllInterfaces(addr), nil
	}
	err := errNoAddress
	slices.SortStableFunc(own, func(a, b string) int { return bindRank(a) - bindRank(b) })
	for _, ip := range own {
		var l net.Listener
		if l, err = net.Listen("tcp", net.JoinHostPort(ip, "0")); err == nil {
			_ = l.Close()
		}
		if !errors.Is(err, syscall.EADDRNOTAVAIL) { // the server reports other errors
			return net.JoinHostPort(ip, port), nil
		}
	}
	return addr, err
}

func isRemote(ip string) bool { return !net.ParseIP(ip).IsLoopback() }

// bindRank prefers addresses that other machines reach, and then IPv4.
func bindRank(ip string) (rank int) {
	if !isRemote(ip) {
		rank = 2
	}
	return rank + min(strings.Count(ip, ":"), 1)
}

func (r *roster) othersAreElsewhere(ctx context.Context, host string, own []string) bool {
	_, hosts := r.hosts()
	hosts = slices.DeleteFunc(hosts, func(h string) bool { return h == host })
	others := slices.Concat(slices.Collect(maps.Values(resolve.All(ctx, lookupMax, hosts...)))...)
	return slices.ContainsFunc(others, isRemote) || len(others) == 0 && (slices.Contains(own, "127.0.1.1") || own == nil && len(hosts) == 0)
}

// awaitAddress is like bindAddress, but waits. After a reboot, the network and DNS may come up later than the node.
func (r *roster) awaitAddress(ctx context.Context, addr string, fromFlag bool) (string, error) {
	for warned := false; ; warned = true {
		bind, err := r.bindAddress(ctx, addr, fromFlag)
		switch {
		case err == nil:
			return bind, nil
		case warned || ctx.Err() != nil:
		case errors.Is(err, errNoAddress):
			r.log.Warn("this node's host name has no address yet: the node waits", "host", hostOf(addr), "hint", hintHost)
		default:
			r.log.Warn("this machine does not have its address yet: the node waits", "address", hostOf(addr), "hint",
				"does the address belong to another machine? Then correct the configuration or the flag. A voter behind NAT needs: --listen 0.0.0.0:PORT --cluster-listen 0.0.0.0:PORT")
		}
		if !bus.Sleep(ctx, 500*time.Millisecond) {
			return "", context.Cause(ctx)
		}
	}
}
