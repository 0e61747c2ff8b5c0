// Package program (not for users) turns the few settings of the module's root package into the configuration of a node.
package program

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// Peer is one copy of the program.
type Peer struct {
	Entry   string // as the program has written it
	Node    node.Name
	Address // in lower case
}

// Peers are all copies of the program.
type Peers struct {
	Self Peer
	All  []Peer // the best first
}

var ipv4 = lazy.Compile(`^[0-9.]+$`)

// ParsePeers checks the fields Self and Peers.
func ParsePeers(self string, entries []string) (Peers, error) {
	var p Peers
	addresses, err := ParseAddresses(entries)
	if err != nil {
		return p, fmt.Errorf("the field Peers: %w", err)
	}
	for i, a := range addresses {
		a.Host = strings.ToLower(a.Host)
		p.All = append(p.All, Peer{Entry: entries[i], Address: a})
	}
	switch len(p.All) {
	case 0:
		return p, errors.New("there are no Peers. List the host names or addresses of all machines that run the program, and this one too")
	case 2:
		return p, errors.New("two Peers are worse than one: if either goes down, the other has no majority, and all functions stop. Add a third peer")
	}
	p.name()
	own, err := parseAddress(self)
	i := slices.IndexFunc(addresses, own.is)
	if err != nil || i < 0 {
		return p, fmt.Errorf("the field Self is %q, but it must be one of the Peers %q", self, entries)
	}
	p.Self = p.All[i]
	return p, nil
}

// URL returns the address of the peer's NATS server.
func (p Peer) URL() string { return "tls://" + p.ForClients() }

func (p Peer) hasLongHost() bool { return strings.ContainsAny(p.Host, ".:") }

// needsAddress is false for a plain host name. Such a node listens on all interfaces, as the name may be that of a proxy.
func (p Peer) needsAddress() bool {
	return p.Port != defaultPort || p.Node.Host() != p.Host || ipv4.MatchString(p.Host) || ipv6.MatchString(p.Host)
}

// name gives each peer its node: regent@HOST, or regent-PORT@HOST. The names of a cluster must be all short or all long.
func (p *Peers) name() {
	anyShort := slices.ContainsFunc(p.All, func(peer Peer) bool { return !peer.hasLongHost() })
	for i, peer := range p.All {
		base, host := "regent", peer.Host
		if peer.Port != defaultPort {
			base += "-" + strconv.Itoa(peer.Port)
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

// voters returns the 1, 3 or 5 nodes that found the cluster. They don't depend on the order of the peers.
func (p Peers) voters() []node.Name {
	names := slices.Sorted(slices.Values(p.Nodes()))
	return names[:voters.CountFor(len(names))]
}

// Nodes returns the nodes of all peers, the best first.
func (p Peers) Nodes() (names []node.Name) {
	for _, peer := range p.All {
		names = append(names, peer.Node)
	}
	return names
}
