package standby

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/regent/regent/policy/node"
)

// Which ports must be free on a standby? Those on which the app's own processes listen on the owner. The port of a check
// proves nothing, because it may belong to a proxy that runs on every machine.

// Socket is where a program listens.
type Socket struct {
	Protocol string         `json:"protocol"` // tcp or udp
	Address  netip.AddrPort `json:"address"`
}

// Collides reports whether two programs can't have both sockets. An address [::] includes IPv4, as it does by default.
func (s Socket) Collides(other Socket) bool {
	includes := func(a, b netip.Addr) bool { return a == b || a.IsUnspecified() && (a.Is6() || b.Is4()) }
	a, b := s.Address, other.Address
	return s.Protocol == other.Protocol && a.Port() == b.Port() && (includes(a.Addr(), b.Addr()) || includes(b.Addr(), a.Addr()))
}

// isForDiscovery reports whether the port is that of mDNS or SSDP, which programs share.
func (s Socket) isForDiscovery() bool {
	return s.Protocol == "udp" && (s.Address.Port() == 5353 || s.Address.Port() == 1900)
}

func (s Socket) compare(other Socket) int {
	return cmp.Or(cmp.Compare(s.Address.Port(), other.Address.Port()), cmp.Compare(s.Protocol, other.Protocol), s.Address.Compare(other.Address))
}

// Bound says where an app listens on its owner. It is zero if the app listens nowhere.
type Bound struct {
	Owner   node.Name `json:"owner"`
	Network string    `json:"network"` // the same for nodes that share a machine's ports
	Sockets []Socket  `json:"sockets"`
}

// NewBound takes the sockets of the app, and those of other programs. It leaves out what the app evidently can share.
func NewBound(owner node.Name, network string, own, others []Socket) Bound {
	own = slices.DeleteFunc(slices.Clone(own), func(s Socket) bool { return s.isForDiscovery() || slices.ContainsFunc(others, s.Collides) })
	if len(own) == 0 {
		return Bound{}
	}
	slices.SortFunc(own, Socket.compare)
	own = slices.Compact(own)
	return Bound{owner, network, own[:min(len(own), ListMax)]}
}

func (b Bound) equal(other Bound) bool {
	return b.Owner == other.Owner && b.Network == other.Network && slices.Equal(b.Sockets, other.Sockets)
}

// IsElsewhere reports whether no socket in this network can be the app's own. After a move, that is unknown until the new owner tells.
func (b Bound) IsElsewhere(owner node.Name, network string) bool {
	return b.Owner == owner && b.Network != network
}

// Needs reports whether the app could not listen beside this socket.
func (b Bound) Needs(s Socket) bool { return slices.ContainsFunc(b.Sockets, s.Collides) }

// TakenAdvice goes with TakenText.
const TakenAdvice = "Stop that program, or give it another port. To find it, run on that machine: ss -tulpn"

// TakenText tells people about the sockets that are in an app's way. It is empty if there are none.
func TakenText(taken []Socket) string {
	var ports []string
	for _, s := range slices.SortedFunc(slices.Values(taken), Socket.compare) {
		ports = append(ports, fmt.Sprintf("%d/%s", s.Address.Port(), s.Protocol))
	}
	if len(ports) == 0 {
		return ""
	}
	return fmt.Sprintf("another program has the port %s, so the app could not listen there", strings.Join(slices.Compact(ports), " and "))
}
