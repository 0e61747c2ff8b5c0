package roster

import (
	"net"
	"slices"

	"github.com/regent/regent/internal/host/listener"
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
	var ownIP string
	if ip := r.ownIP.Load(); ip != nil {
		ownIP = *ip
	}
	return urlsForContainers(r.Seats(r.Get()), own, ownIP, knownIPs, isOnThisMachine)
}

// chooseOwnIP returns at most one address of this machine, for the certificate of a server that has a host name.
// Containers use that address if the name means 127.0.1.1 here. The server then listens on all interfaces.
func (r *Roster) chooseOwnIP(host string) []string {
	if r.Listen != "" || host == "localhost" || net.ParseIP(host) != nil {
		return nil
	}
	if ip := r.ownIP.Load(); ip != nil { // a running server has it in its certificate
		return []string{*ip}
	}
	all, _ := net.InterfaceAddrs() // without an address, containers get the other voters
	for _, a := range all {
		if subnet, ok := a.(*net.IPNet); ok && subnet.IP.IsGlobalUnicast() {
			ip := subnet.IP.String()
			r.ownIP.Store(&ip)
			return []string{ip}
		}
	}
	return nil
}

func urlsForContainers(seats []voters.Seat, own node.Name, ownIP string, ipsOf func(host string) []string, isHere func(ip string) bool) (urls []string) {
	var byOwnIP []string
	for _, s := range seats {
		ips := ipsOf(hostOf(s.Client))
		switch {
		case slices.ContainsFunc(ips, isLoopback): // on Debian, a machine's own name means 127.0.1.1
			if _, port, _ := net.SplitHostPort(s.Client); s.Node == own && ownIP != "" && isHere(ownIP) {
				byOwnIP = []string{"tls://" + net.JoinHostPort(ownIP, port)}
			}
		case s.Node == own && slices.ContainsFunc(ips, isHere): // behind NAT, the address may not lead back here
			return []string{"tls://" + s.Client}
		default:
			urls = append(urls, "tls://"+s.Client)
		}
	}
	if len(urls) > 0 && byOwnIP != nil { // without other machines, the server listens only on the loopback interface
		return byOwnIP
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

func isOnThisMachine(ip string) bool { return listener.Try(net.JoinHostPort(ip, "0")) == nil }
