package roster

import (
	"net"
	"slices"

	"github.com/regent/regent/internal/listener"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// Which servers can a container on this machine reach, if it has a network of its own?

// URLsForContainers returns only this node's own server, if a container can reach that: the loss of another machine then
// breaks no connection. Otherwise it returns the other voters. It never returns a loopback address.
func (r *Roster) URLsForContainers() []string {
	var own node.Name
	if r.Server() != nil {
		own = r.Self
	}
	return urlsForContainers(r.Seats(r.Get()), own, knownIPs, isOnThisMachine)
}

func urlsForContainers(seats []voters.Seat, own node.Name, ipsOf func(host string) []string, isHere func(ip string) bool) (urls []string) {
	for _, s := range seats {
		ips := ipsOf(hostOf(s.Client))
		switch {
		case slices.ContainsFunc(ips, isLoopback): // on Debian, a machine's own name means 127.0.1.1
		case s.Node == own && slices.ContainsFunc(ips, isHere): // behind NAT, the address may not lead back here
			return []string{"tls://" + s.Client}
		default:
			urls = append(urls, "tls://"+s.Client)
		}
	}
	return urls
}

func isLoopback(ip string) bool { return !isRemote(ip) }

// knownIPs asks no DNS server, because an app waits for its start.
func knownIPs(host string) []string {
	switch {
	case host == "localhost":
		return []string{"127.0.0.1"}
	case net.ParseIP(host) != nil:
		return []string{host}
	}
	return resolve.Last(host)
}

func isOnThisMachine(ip string) bool {
	l, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		return false
	}
	_ = listener.Close(l) // it was only a probe
	return true
}
