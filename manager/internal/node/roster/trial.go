package roster

// Could this node listen, and reach the other voters, with the addresses of another file?

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/listener"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

const tryDialMax = 2 * time.Second

// Try does what a boot would do with the addresses of r, beside the roster of the running node.
func (r *Roster) Try(ctx context.Context, running *Roster, t *applying.Trial) {
	now := running.Get()
	r.value.Store(&now) // a boot finds the voters on its disk
	before, after := running.Seats(now), r.Seats(now)
	if err := checkSeats(ctx, before, after); err != nil {
		t.Refuse("%v", err)
		return
	}
	found := make([]applying.Trial, len(after))
	async.Each(after, func(i int, s voters.Seat) {
		if s.Node == r.Self {
			r.tryOwnSeat(ctx, s, running.listeners(ctx, before[i]), &found[i])
		} else {
			r.tryOtherSeat(ctx, before[i], s, &found[i])
		}
	})
	for _, f := range found {
		t.Objections, t.Listeners = append(t.Objections, f.Objections...), append(t.Listeners, f.Listeners...)
	}
}

// endpoints returns the IP addresses that HOST:PORT stands for.
func endpoints(ctx context.Context, addr string) (all []netip.AddrPort) {
	host, port, _ := net.SplitHostPort(addr)
	for _, ip := range resolve.All(ctx, FirstBootMax, host)[host] {
		if at, err := netip.ParseAddrPort(net.JoinHostPort(ip, port)); err == nil {
			all = append(all, at)
		}
	}
	return all
}

// checkSeats finds new addresses that no change of the machines can make work.
func checkSeats(ctx context.Context, before, after []voters.Seat) error {
	isLocal := func(ip netip.Addr) bool { return ip.IsLoopback() || ip.IsUnspecified() }
	isFar := func(s voters.Seat) bool {
		return slices.ContainsFunc(endpoints(ctx, s.Cluster), func(at netip.AddrPort) bool { return !isLocal(at.Addr()) })
	}
	for i, s := range after {
		others := slices.Delete(slices.Clone(after), i, i+1)
		for _, addr := range []string{s.Client, s.Cluster} {
			if addr == before[i].Client || addr == before[i].Cluster {
				continue
			}
			twin := slices.IndexFunc(others, func(o voters.Seat) bool { return o.Client == addr || o.Cluster == addr })
			switch ip, err := netip.ParseAddr(hostOf(addr)); {
			case twin >= 0:
				return fmt.Errorf("the voters %s and %s would both use %s", others[twin].Node, s.Node, addr)
			case err != nil: // a host name
			case isLocal(ip) && slices.ContainsFunc(others, isFar), !isLocal(ip) && !ip.IsGlobalUnicast() && !ip.IsLinkLocalUnicast():
				return fmt.Errorf("no other machine can reach the voter %s at %s", s.Node, addr)
			}
		}
	}
	return nil
}

// listeners returns where the server of this node listens.
func (r *Roster) listeners(ctx context.Context, s voters.Seat) []string {
	o := r.ServerOptions(s)
	client, _ := r.BindAddress(ctx, o.ClientListen, r.Listen != "") // after an error, that is the address as it is written
	cluster, _ := r.BindAddress(ctx, o.ClusterListen, r.ClusterListen != "")
	return []string{client, cluster}
}

// tryOwnSeat opens the ports of the server for a moment. held has those that the running server will free.
func (r *Roster) tryOwnSeat(ctx context.Context, s voters.Seat, held []string, t *applying.Trial) {
	try := func(advertised, listen string, fromFlag bool) {
		bind, err := r.BindAddress(ctx, listen, fromFlag)
		if errors.Is(err, errNoAddress) {
			t.Doubt("the host name %s of %s has no address, and the node would wait for one", hostOf(listen), s.Node)
			return
		} else if err != nil {
			t.Doubt("the machine of %s does not have the address %s, and the node would wait for it", s.Node, hostOf(listen))
			return
		}
		err = listener.Try(bind)
		switch taken := errors.Is(err, syscall.EADDRINUSE); {
		case err == nil, slices.ContainsFunc(held, func(own string) bool { return overlap(own, bind) }):
			if !fromFlag && hostOf(bind) == hostOf(listen) && !net.ParseIP(hostOf(bind)).IsUnspecified() {
				t.Listeners = append(t.Listeners, applying.Listener{Node: s.Node, Address: advertised})
			}
		case taken:
			t.Refuse("another program listens at %s. Stop that program first, or choose another port", bind)
		default:
			t.Refuse("%s could not start its server: %v", s.Node, err)
		}
	}
	o := r.ServerOptions(s)
	try(s.Client, o.ClientListen, r.Listen != "")
	if len(r.Get().Seats) > 1 { // a single voter boots without its cluster port
		try(s.Cluster, o.ClusterListen, r.ClusterListen != "")
	}
}

// overlap reports whether two listeners exclude each other.
func overlap(a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	isAny := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	return portA == portB && (hostA == hostB || isAny(hostA) || isAny(hostB))
}

// tryOtherSeat asks who answers at the new addresses of another voter. An address that stays needs no answer: that voter may be down.
func (r *Roster) tryOtherSeat(ctx context.Context, before, s voters.Seat, t *applying.Trial) {
	try := func(old, addr string, whoAnswers func(context.Context, string) (node.Name, error)) {
		if old == addr {
			return
		}
		at := endpoints(ctx, addr)
		if len(at) == 0 {
			t.Doubt("the host name %s of the voter %s has no address", hostOf(addr), s.Node)
			return
		} else if slices.Equal(at, endpoints(ctx, old)) {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, tryDialMax)
		defer cancel()
		conn, err := resolve.Dial(ctx, addr)
		if err != nil {
			o := applying.Objection{Cause: fmt.Sprintf("the voter %s does not answer at %s", s.Node, addr), Untried: true}
			if errors.Is(err, syscall.ECONNREFUSED) {
				o.Awaits = applying.Listener{Node: s.Node, Address: addr}
			}
			t.Objections = append(t.Objections, o)
			return
		}
		_ = conn.Close()
		if name, _ := whoAnswers(ctx, addr); name != s.Node { // after an error, the name is empty
			t.Doubt("something else than the voter %s answers at %s", s.Node, addr)
		}
	}
	try(before.Client, s.Client, r.nameAtClientPort)
	try(before.Cluster, s.Cluster, r.nameAtClusterPort)
}

func (r *Roster) nameAtClientPort(ctx context.Context, addr string) (node.Name, error) {
	login := cred.Access{Embedded: true}.At("tls://"+addr).WithCookie(r.Keys, cred.Cluster)
	conn, err := bus.Dial(ctx, login, bus.Options{Name: string(r.Self) + " (trial)", Once: true})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return node.Name(conn.NATS().ConnectedServerName()), nil
}

func (r *Roster) nameAtClusterPort(ctx context.Context, addr string) (node.Name, error) {
	name, err := embedded.ProbePeer(ctx, r.Keys.Get(), addr)
	return node.Name(name), err
}
