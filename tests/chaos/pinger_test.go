//go:build linux

package chaos

import (
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// pinger pings an address from the observer's host every 10 ms. Each round has one ping on each lane. Lane 0 is that of an
// ordinary client, which follows only announcements. Lane i goes straight to host i, and shows whether that host answers.
type pinger struct {
	ip netip.Addr

	mu     sync.Mutex
	rounds []round
}

type round struct {
	sent     time.Time
	answered [4]bool // by lane
}

func macOf(i int) string { return fmt.Sprintf("02:00:00:00:00:%02x", i) }

// addLanes gives a host an IPv6 address, and the observer's host a lane to it. The mark of a packet chooses the lane.
func (c *cluster) addLanes(h *host) {
	c.t.Helper()
	c.must(h.run(fmt.Sprintf("link set eth0 address %s\naddr add fd77::10%d/64 dev eth0 nodad\n", macOf(h.i), h.i), "ip", "-batch", "-"))
	for family, via := range map[string]string{"-4": h.ip, "-6": fmt.Sprint("fd77::10", h.i)} {
		c.must(c.net.hosts[0].run(fmt.Sprintf("neigh replace %s lladdr %s dev eth0 nud permanent\nroute add default via %[1]s dev eth0 onlink table %[3]d\nrule add fwmark %[3]d table %[3]d\n",
			via, macOf(h.i), h.i), "ip", family, "-batch", "-"))
	}
	if h.i == 1 { // the client trusts what it knows about its neighbours for an hour
		c.must(c.net.hosts[0].run("addr add fd77::100/64 dev eth0 nodad\n"+
			"ntable change name arp_cache dev eth0 base_reachable 3600000 delay_probe 3600000\n"+
			"ntable change name ndisc_cache dev eth0 base_reachable 3600000 delay_probe 3600000\n", "ip", "-batch", "-"))
	}
}

// ping runs a pinger until the test ends.
func (c *cluster) ping(t *testing.T, address string) *pinger {
	t.Helper()
	p := &pinger{ip: netip.MustParseAddr(address)}
	network, request, reply := "ip4:icmp", icmp.Type(ipv4.ICMPTypeEcho), icmp.Type(ipv4.ICMPTypeEchoReply)
	if p.ip.Is6() {
		network, request, reply = "ip6:ipv6-icmp", ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply
	}
	var conn *net.IPConn
	var err error
	c.net.hosts[0].in.do(func() { conn, err = net.ListenIP(network, nil) })
	c.must(err)
	raw, err := conn.SyscallConn()
	c.must(err)
	t.Cleanup(func() { _ = conn.Close() })
	watcher := c.watchClient("the client of " + address)
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := conn.ReadFromIP(packet)
			if err != nil {
				return
			}
			if m, err := icmp.ParseMessage(reply.Protocol(), packet[:n]); err == nil && m.Type == reply && from.IP.Equal(p.ip.AsSlice()) {
				var number int
				echo := m.Body.(*icmp.Echo)
				_, _ = fmt.Sscan(string(echo.Data), &number)
				p.mu.Lock()
				p.rounds[number].answered[echo.Seq] = true
				p.mu.Unlock()
				if echo.Seq == 0 {
					watcher.Answered()
				}
			}
		}
	}()
	repeat(t, 10*time.Millisecond, func() {
		p.mu.Lock()
		number := len(p.rounds)
		p.rounds = append(p.rounds, round{sent: time.Now()})
		p.mu.Unlock()
		for lane := range 4 {
			packet, _ := (&icmp.Message{Type: request, Body: &icmp.Echo{Seq: lane, Data: fmt.Append(nil, number)}}).Marshal(nil)
			_ = raw.Write(func(fd uintptr) bool {
				_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_MARK, lane)
				to := syscall.Sockaddr(&syscall.SockaddrInet6{Addr: p.ip.As16()})
				if p.ip.Is4() {
					to = &syscall.SockaddrInet4{Addr: p.ip.As4()}
				}
				_ = syscall.Sendto(int(fd), packet, 0, to)
				return true
			})
		}
	})
	return p
}

// since returns the rounds that began after a moment. The last two are left out, because answers may be on their way.
func (p *pinger) since(at time.Time) (rounds []round) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.rounds[:max(len(p.rounds)-2, 0)] {
		if r.sent.After(at) {
			rounds = append(rounds, r)
		}
	}
	return rounds
}

func (r round) holders() (hosts []int) {
	for i := 1; i < len(r.answered); i++ {
		if r.answered[i] {
			hosts = append(hosts, i)
		}
	}
	return hosts
}

// serves reports whether the client was served after a moment, in a round in which one of the wanted hosts answered.
func (p *pinger) serves(after time.Time, wanted func(host int) bool) bool {
	for _, r := range p.since(after) {
		for _, i := range r.holders() {
			if r.answered[0] && wanted(i) {
				return true
			}
		}
	}
	return false
}

// judge returns the longest time without an answer for the client, and for how long two hosts have answered. One round with
// two holders is no overlap: the address may have moved between its pings.
func (p *pinger) judge(after time.Time) (gap, overlap time.Duration) {
	rounds, served := p.since(after), after
	for i, r := range rounds {
		if i > 0 && !rounds[i-1].answered[0] {
			gap = max(gap, r.sent.Sub(served))
		}
		if r.answered[0] {
			served = r.sent
		}
		if i > 0 && len(r.holders()) > 1 && len(rounds[i-1].holders()) > 1 {
			overlap += r.sent.Sub(rounds[i-1].sent)
		}
	}
	return gap, overlap
}
