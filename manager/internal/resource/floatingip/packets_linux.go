package floatingip

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// mac is an Ethernet address.
type mac [6]byte

func (m mac) String() string { return net.HardwareAddr(m[:]).String() }

var everybody = mac{255, 255, 255, 255, 255, 255}

// packet is what somebody has said on an interface.
type packet struct {
	on         int // the index of the interface
	kind       packetKind
	from       mac          // zero if an NDP packet does not name it
	ip         netip.Addr   // of a neighbour
	caller     callerID     // of a call, and of its echo
	neighbours []netip.Addr // of a call
}

type packetKind byte

const (
	call      packetKind = iota + 1 // a node asks all other nodes for an echo
	echo                            // these two numbers are sent
	overheard                       // by ARP or NDP
	answer                          // the same, as a reply to this machine
)

// callerID tells a node's own calls from those of the others.
type callerID [8]byte

// Calls need no IP address, so they also work where a machine has none of its own. See docs/dev/wire.md.
const (
	callType  = unix.ETH_P_802_EX1
	callMagic = "regent"
)

// RFC 4861, 4.3 and 4.4
const (
	solicitation, advertisement             = 135, 136
	flagRouter, flagSolicited, flagOverride = 0x80, 0x40, 0x20
	sourceMAC, targetMAC                    = 1, 2
)

func callFrame(kind packetKind, caller callerID, neighbours []netip.Addr) []byte {
	b := slices.Concat([]byte(callMagic), []byte{byte(kind), byte(len(neighbours))}, caller[:])
	for _, ip := range neighbours {
		b = append(b, new(ip.As16())[:]...)
	}
	return b
}

func parseCall(b []byte) (p packet, ok bool) {
	if len(b) < 16 || string(b[:6]) != callMagic || len(b) < 16+16*int(b[7]) {
		return p, false
	}
	p.kind, p.caller = packetKind(b[6]), callerID(b[8:])
	for ip := range slices.Chunk(b[16:][:16*int(b[7])], 16) {
		p.neighbours = append(p.neighbours, netip.AddrFrom16([16]byte(ip)).Unmap())
	}
	return p, p.kind == call || p.kind == echo
}

const arpHeader = "\x00\x01\x08\x00\x06\x04\x00" // Ethernet, IPv4, and the upper byte of the operation

func arpRequest(from mac, sender, target netip.Addr) []byte {
	return slices.Concat([]byte(arpHeader), []byte{1}, from[:], sender.AsSlice(), make([]byte, 6), target.AsSlice())
}

func parseARP(b []byte, toThisHost bool) (p packet, ok bool) {
	if len(b) < 28 || string(b[:7]) != arpHeader {
		return p, false
	}
	p = packet{kind: overheard, from: mac(b[8:]), ip: netip.AddrFrom4([4]byte(b[14:]))}
	if b[7] == 2 && toThisHost {
		p.kind = answer
	}
	return p, true
}

func ndpMessage(kind, flags byte, target netip.Addr, option byte, from mac) []byte {
	return slices.Concat([]byte{kind, 0, 0, 0, flags, 0, 0, 0}, target.AsSlice(), []byte{option, 1}, from[:])
}

func parseNDP(b []byte, source netip.Addr) (p packet, ok bool) {
	if len(b) < 24 || b[0] != solicitation && b[0] != advertisement {
		return p, false
	}
	p = packet{kind: overheard, ip: source}
	if b[0] == advertisement {
		if p.ip = netip.AddrFrom16([16]byte(b[8:])); b[4]&flagSolicited != 0 {
			p.kind = answer
		}
	}
	for b = b[24:]; len(b) >= 8 && b[1] > 0; b = b[min(8*int(b[1]), len(b)):] {
		if b[0] == sourceMAC || b[0] == targetMAC {
			p.from = mac(b[2:])
		}
	}
	return p, true
}

// solicitedNode returns the multicast group on which the holder of an IPv6 address listens.
func solicitedNode(ip netip.Addr) [16]byte {
	b := ip.As16()
	return [16]byte{0xff, 2, 11: 1, 0xff, b[13], b[14], b[15]}
}

func linkAddress(index int, etherType uint16, to mac) *unix.SockaddrLinklayer {
	a := &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, etherType)), Ifindex: index, Halen: 6}
	copy(a.Addr[:], to[:])
	return a
}
