package roster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/host/listener"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/voters"
)

// Where does the server of this node listen?

// ServerOptions chooses where this node's server listens: where the flags say, else on the address
// that the configuration has for the node, else on all interfaces.
func (r *Roster) ServerOptions(a voters.Seat) (s embedded.Options) {
	configured := r.Config.Addresses[a.Node]
	if r.Config.Hosts[a.Node.Host()] != "" {
		configured = config.Address(a)
	}
	s.Name, s.Hosts = string(r.Self), []string{a.Node.Host(), hostOf(a.Client), hostOf(a.Cluster)}
	s.Hosts = append(s.Hosts, r.chooseOwnIP(hostOf(a.Client))...)
	s.ClientAdvertise, s.ClusterAdvertise = a.Client, a.Cluster
	if s.ClientListen = cmp.Or(r.Listen, configured.Client); s.ClientListen == "" {
		s.ClientListen = OnAllInterfaces(a.Client)
	}
	if s.ClusterListen = cmp.Or(r.ClusterListen, configured.Cluster); s.ClusterListen == "" {
		s.ClusterListen = OnAllInterfaces(a.Cluster)
	}
	return s
}

func hostOf(checkedAddr string) string {
	host, _, _ := net.SplitHostPort(checkedAddr)
	return host
}

// OnAllInterfaces is described in package manager.
func OnAllInterfaces(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ips := resolve.All(context.Background(), lookupMax, host)[host]; ips != nil && strings.Contains(ips[0], ":") {
		return net.JoinHostPort("::", port)
	}
	return net.JoinHostPort("0.0.0.0", port)
}

var errNoAddress = errors.New("the host name has no address")

// BindAddress returns the IP address and the port on which this machine listens for addr. If the name means
// nothing here or a loopback address, but the other nodes are elsewhere, that is all interfaces. This is so on
// Debian, where a machine's own name means 127.0.1.1. The address of a flag is never widened.
func (r *Roster) BindAddress(ctx context.Context, addr string, fromFlag bool) (string, error) {
	host, port, _ := net.SplitHostPort(addr)
	own := resolve.All(ctx, FirstBootMax, host)[host]
	if !fromFlag && net.ParseIP(host) == nil && host != "localhost" && !slices.ContainsFunc(own, isRemote) && r.othersAreElsewhere(ctx, host, own) {
		return OnAllInterfaces(addr), nil
	}
	err := errNoAddress
	slices.SortStableFunc(own, func(a, b string) int { return bindRank(a) - bindRank(b) })
	for _, ip := range own {
		err = listener.Try(net.JoinHostPort(ip, "0"))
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

func (r *Roster) othersAreElsewhere(ctx context.Context, host string, own []string) bool {
	_, hosts := r.hosts()
	hosts = slices.DeleteFunc(hosts, func(h string) bool { return h == host })
	others := slices.Concat(slices.Collect(maps.Values(resolve.All(ctx, lookupMax, hosts...)))...)
	return slices.ContainsFunc(others, isRemote) || len(others) == 0 && (slices.Contains(own, "127.0.1.1") || own == nil && len(hosts) == 0)
}

// AwaitAddress is like BindAddress, but waits. After a reboot, the network and DNS may come up later than the node.
func (r *Roster) AwaitAddress(ctx context.Context, addr string, fromFlag bool) (string, error) {
	for warned := false; ; warned = true {
		bind, err := r.BindAddress(ctx, addr, fromFlag)
		switch {
		case err == nil:
			return bind, nil
		case warned || ctx.Err() != nil:
		case errors.Is(err, errNoAddress):
			r.Log.Warn("this node's host name has no address yet: the node waits", "host", hostOf(addr), "hint", hintHost)
		default:
			r.Log.Warn("this machine does not have its address yet: the node waits", "address", hostOf(addr), "hint",
				"does the address belong to another machine? Then correct the configuration or the flag. Behind NAT, the command regent node needs: --listen 0.0.0.0:PORT --cluster-listen 0.0.0.0:PORT")
		}
		if !bus.Sleep(ctx, 500*time.Millisecond) {
			return "", context.Cause(ctx)
		}
	}
}

// Offer returns free addresses for a server of this node. It counts the ports up from those of
// Config.NewVoterAddress, unless the configuration or a flag names them.
func (r *Roster) Offer(taken []voters.Seat) (voters.Seat, error) {
	var used []string
	var others []config.Address
	for _, s := range taken {
		used, others = append(used, s.Client, s.Cluster), append(others, config.Address(s))
	}
	seat := voters.Seat(r.Config.NewVoterAddress(r.Self, r.Addresses, others))
	named := r.Config.Addresses[r.Self]
	for _, port := range []struct {
		addr    *string
		fixed   string
		cluster bool
	}{{&seat.Client, cmp.Or(r.Listen, named.Client), false}, {&seat.Cluster, cmp.Or(r.ClusterListen, named.Cluster), true}} {
		for tries := 0; ; tries++ {
			so := r.ServerOptions(seat)
			if port.cluster {
				so.ClientListen = so.ClusterListen
			}
			so.ClientListen, _ = r.BindAddress(context.Background(), so.ClientListen, false) // Listen reports the error
			err := listener.Try(so.ClientListen)
			if err == nil && !slices.Contains(used, *port.addr) {
				break
			}
			if port.fixed != "" || tries == 100 {
				return seat, cmp.Or(err, fmt.Errorf("another voter has the address %s", *port.addr))
			}
			*port.addr = config.NextPort(*port.addr)
		}
		used = append(used, *port.addr)
	}
	return seat, nil
}
