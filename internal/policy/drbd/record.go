package drbd

import "github.com/regent/regent/policy/node"

// A Copy is the disk of a node, during one attachment.
type Copy struct {
	Node       node.Name
	Attachment Attachment
}

// Record says which copies have all acknowledged writes. The zero value stands for a resource without a record.
//
// Every caller reads the record FIRST, then looks at the side, and then writes with the revision that it has read.
type Record struct {
	First, Second Copy // Second is zero if only one copy is current
	Resync        bool // a resync has begun, so the peer may have the same generation as First
	Accepted      bool // the user has given up the data of the other side
}

func (r Record) names(n node.Name) bool { return r.First.Node == n || r.Second.Node == n }

func (r Record) namesOnly(n node.Name) bool { return r.First.Node == n && r.Second == Copy{} }

// only returns the record in which the given side alone is current.
func (r Record) only(me node.Name, s Side) Record {
	return Record{First: Copy{me, s.Attachment}, Resync: r.Resync || s.Link == Source, Accepted: r.Accepted}
}

// Offer returns the copy that a side reports to its peer, for Update. The zero value offers nothing.
func Offer(me node.Name, s Side) Copy {
	if !s.Link.Connected() {
		return Copy{}
	}
	return Copy{me, s.Attachment}
}

// Update returns the record that a side should write in its regular round, and whether it differs.
// The caller must have the peer's offer before it looks at its own side.
func (r Record) Update(me node.Name, s Side, offer Copy) (Record, bool) {
	if !r.keptBy(me, s) {
		return r, false
	}
	next := r
	switch {
	case s.PeerDisk == Unknown: // that is for the fence-peer handler
	case s.PeerDisk == UpToDate && offer == Copy{}:
	case s.PeerDisk == UpToDate && s.Disk == UpToDate:
		next = Record{First: Copy{me, s.Attachment}, Second: offer}
	case s.PeerDisk == UpToDate: // the handshake has found the peer's disk newer
		next = Record{First: offer}
	case s.Disk == UpToDate:
		next = r.only(me, s)
	}
	return next, next != r
}

// keptBy reports whether the side knows enough to change the record.
func (r Record) keptBy(me node.Name, s Side) bool {
	if s.Primary {
		return r.names(me) && s.Disk == UpToDate
	}
	return r.namesOnly(me) && (s.compared() || r.doubt(me, s) == None)
}
