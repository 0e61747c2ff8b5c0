package voters

import "net/netip"

// This file judges a voter's address at which another node answers.

// Mixup says that a node has dialed one voter, and has reached another.
type Mixup struct {
	Dialed  string // the host in the address of the wanted voter
	Reached string // the host in the address of the node that has answered; "" if it has none
	Founded bool   // the cluster has run before
}

// MayPass reports whether the mixup may end by itself. A replaced container can get the address that another one had,
// and a host name leads to the old address for a while. Otherwise the configurations of the nodes differ.
func (m Mixup) MayPass() bool {
	if m.Founded {
		return true
	}
	_, notAnIP := netip.ParseAddr(m.Dialed)
	return notAnIP != nil && m.Dialed != m.Reached
}
