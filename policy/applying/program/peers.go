// Package program (not for users) turns the few settings of the module's root package into the configuration of a node.
package program

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/policy/node"
)

const (
	defaultPort = 4222
	routeOffset = 2000 // from the port for clients to the port for the other voters
	portMax     = 65535 - routeOffset
)

// Peer is one copy of the program.
type Peer struct {
	Entry string // as the program has written it
	Node  node.Name
	host  string // an IPv6 address has brackets
	port  int
}

// Peers are all copies of the program.
type Peers struct {
	Self Peer
	All  []Peer // the best first
}

var (
	hostName = regexp.MustCompile(`^[a-z0-9_][a-z0-9_.-]*$`)
	ipv4     = regexp.MustCompile(`^[0-9.]+$`)
	ipv6     = regexp.MustCompile(`^\[[0-9a-f]*:[0-9a-f]*:[0-9a-f:.]*\]$`)
	withPort = regexp.MustCompile(`^(\[.*\]|[^:]*):([^:]*)$`)
)

// ParsePeers checks the fields Self and Peers.
func ParsePeers(self string, entries []string) (Peers, error) {
	var p Peers
	usedBy := map[string]string{}
	for _, entry := range entries {
		peer, err := parsePeer(entry)
		if err != nil {
			return p, fmt.Errorf("the entry %q of Peers: %w", entry, err)
		}
		if slices.ContainsFunc(p.All, peer.is) {
			return p, fmt.Errorf("%q is twice in Peers. Peers on one machine need different ports, as in \"127.0.0.1:5001\"", entry)
		}
		for _, address := range []string{peer.address(0), peer.address(routeOffset)} {
			if other, used := usedBy[address]; used {
				return p, fmt.Errorf("the peers %q and %q both need %s, because each also uses its port plus %d. Choose another port", other, entry, address, routeOffset)
			}
			usedBy[address] = entry
		}
		p.All = append(p.All, peer)
	}
	switch len(p.All) {
	case 0:
		return p, errors.New("there are no Peers. List the host names or addresses of all machines that run the program, and this one too")
	case 2:
		return p, errors.New("two Peers are worse than one: if either goes down, the other has no majority, and all functions stop. Add a third peer")
	}
	p.name()
	own, err := parsePeer(self)
	i := slices.IndexFunc(p.All, own.is)
	if err != nil || i < 0 {
		return p, fmt.Errorf("the field Self is %q, but it must be one of the Peers %q", self, entries)
	}
	p.Self = p.All[i]
	return p, nil
}

func parsePeer(entry string) (Peer, error) {
	p := Peer{Entry: entry, host: strings.ToLower(entry), port: defaultPort}
	if parts := withPort.FindStringSubmatch(p.host); parts != nil {
		port, err := strconv.Atoi(parts[2])
		if err != nil || port < 1 || port > portMax {
			return p, fmt.Errorf("expected HOST or HOST:PORT with a port from 1 to %d, because a peer also uses its port plus %d", portMax, routeOffset)
		}
		p.host, p.port = parts[1], port
	} else if ipv6.MatchString("[" + p.host + "]") {
		p.host = "[" + p.host + "]"
	}
	switch {
	case p.host == "0.0.0.0", p.host == "[::]":
		return p, errors.New("expected the address at which the other peers reach this one")
	case !hostName.MatchString(p.host) && !ipv6.MatchString(p.host):
		return p, errors.New(`expected a host name or an IP address, with or without a port, such as "a", "10.0.0.1:5001" or "[::1]:5001"`)
	}
	return p, nil
}

func (p Peer) is(other Peer) bool { return p.host == other.host && p.port == other.port }

func (p Peer) address(offset int) string { return p.host + ":" + strconv.Itoa(p.port+offset) }

// URL returns the address of the peer's NATS server.
func (p Peer) URL() string { return "tls://" + p.address(0) }

func (p Peer) hasLongHost() bool { return strings.ContainsAny(p.host, ".:") }

// needsAddress is false for a plain host name. Such a node listens on all interfaces, as the name may be that of a proxy.
func (p Peer) needsAddress() bool {
	return p.port != defaultPort || p.Node.Host() != p.host || ipv4.MatchString(p.host) || ipv6.MatchString(p.host)
}

// name gives each peer its node: regent@HOST, or regent-PORT@HOST. The names of a cluster must be all short or all long.
func (p *Peers) name() {
	anyShort := slices.ContainsFunc(p.All, func(peer Peer) bool { return !peer.hasLongHost() })
	for i, peer := range p.All {
		base, host := "regent", peer.host
		if peer.port != defaultPort {
			base += "-" + strconv.Itoa(peer.port)
		}
		if anyShort {
			host = strings.NewReplacer(".", "_", ":", "_", "[", "", "]", "").Replace(host)
		}
		p.All[i].Node = node.Name(base + "@" + host)
	}
}

// EntryOf returns the entry of a node. A node that only another version of the program lists is named by its address.
func (p Peers) EntryOf(n node.Name) string {
	for _, peer := range p.All {
		if peer.Node == n {
			return peer.Entry
		}
	}
	if port, has := strings.CutPrefix(n.Base(), "regent-"); has {
		return n.Host() + ":" + port
	}
	return n.Host()
}

// voters returns 1, 3 or 5 nodes. They don't depend on the order of the peers.
func (p Peers) voters() []node.Name {
	names := slices.Sorted(slices.Values(p.nodes()))
	for _, count := range []int{5, 3} {
		if len(names) >= count {
			return names[:count]
		}
	}
	return names
}

func (p Peers) nodes() (names []node.Name) {
	for _, peer := range p.All {
		names = append(names, peer.Node)
	}
	return names
}
