package cutoff

// Does a machine answer? A firewall may let only a connection or only a ping through, so it gets both.

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/halfopen"
	"github.com/regent/regent/policy/fence/harm"
)

// pingLead spares the peers a handshake if a ping is answered. It is also the time between repeated pings.
const pingLead = 100 * time.Millisecond

var errAnswered = errors.New("a machine has answered")

func anyAnswers(ctx context.Context, all, pingedAgain []netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, harm.MachinesMax)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	var asking sync.WaitGroup
	for _, to := range all {
		asking.Go(func() {
			if async.Sleep(ctx, pingLead) && answersConnect(ctx, to) {
				end(errAnswered)
			}
		})
		asking.Go(func() {
			if answersPing(ctx, to.Addr()) {
				end(errAnswered)
			}
		})
	}
	for _, to := range pingedAgain {
		for wait := pingLead; wait < harm.MachinesMax; wait += pingLead {
			asking.Go(func() {
				if async.Sleep(ctx, wait) && answersPing(ctx, to.Addr()) {
					end(errAnswered)
				}
			})
		}
	}
	asking.Wait()
	return errors.Is(context.Cause(ctx), errAnswered)
}

// answersConnect counts the refusal of a peer, whose network may drop pings. That of a gateway or a neighbour is the last resort,
// because this machine's own firewall may have sent it.
func answersConnect(ctx context.Context, to netip.AddrPort) bool {
	if err := halfopen.Probe(ctx, to); err != nil {
		return errors.Is(err, syscall.ECONNREFUSED) && (to.Port() != discardPort || !canPing())
	}
	return true
}

func canPing() bool {
	conn, err := net.ListenIP("ip4:1", nil)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// answersPing is false without CAP_NET_RAW.
func answersPing(ctx context.Context, to netip.Addr) bool {
	network, request, reply := "ip4:1", icmp.Type(ipv4.ICMPTypeEcho), byte(ipv4.ICMPTypeEchoReply)
	if to.Is6() {
		network, request, reply = "ip6:58", ipv6.ICMPTypeEchoRequest, byte(ipv6.ICMPTypeEchoReply)
	}
	conn, err := net.DialIP(network, nil, &net.IPAddr{IP: to.AsSlice(), Zone: to.Zone()})
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	packet, err := (&icmp.Message{Type: request, Body: &icmp.Echo{}}).Marshal(nil)
	if err != nil {
		return false
	}
	if _, err := conn.Write(packet); err != nil {
		return false
	}
	for answer := make([]byte, 128); ; {
		n, from, err := conn.ReadFromIP(answer)
		if err != nil {
			return false
		}
		if n > 0 && answer[0] == reply && from.IP.Equal(to.AsSlice()) {
			return true
		}
	}
}
