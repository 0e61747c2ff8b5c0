// Package drbd decides which side of a DRBD 8.4 resource may write. No node uses these rules.
// docs/dev/drbd.md gives their reasons, and tests/model/drbd checks them.
package drbd

// Disk is the state of a disk, in DRBD's word.
type Disk string

// The states of a disk. Unknown occurs only for the peer.
const (
	Diskless     Disk = "Diskless"
	Attaching    Disk = "Attaching"
	Failed       Disk = "Failed"
	Negotiating  Disk = "Negotiating"
	Inconsistent Disk = "Inconsistent"
	Outdated     Disk = "Outdated"
	Unknown      Disk = "DUnknown"
	Consistent   Disk = "Consistent"
	UpToDate     Disk = "UpToDate"
)

// whole reports whether the disk has usable data, of whatever age.
func (d Disk) whole() bool { return d == Outdated || d == Consistent || d == UpToDate }

// Link says what the two sides do with each other.
type Link uint8

// The states of the link. A resync includes its preparation and its pauses.
const (
	StandAlone  Link = iota // does not try to connect
	Connecting              // is not connected, and tries
	Established             // is connected, without a resync
	Source                  // of a resync
	Target                  // of a resync
)

// Connected reports whether the side believes that it has a peer. The peer may have left long ago.
func (l Link) Connected() bool { return l >= Established }

// An Attachment names one unbroken use of a disk by DRBD. Each attach needs a name that the node never had before.
type Attachment string

// Side is what one machine's kernel knows of a resource.
type Side struct {
	Primary, PeerPrimary bool
	Suspended            bool
	Disk, PeerDisk       Disk
	Link                 Link
	Ahead                bool // the disk has begun a generation or a resync that its peer has not completed
	Attachment           Attachment
}

// compared reports whether DRBD has compared this disk with a whole disk of an idle peer.
// A primary may have broken that handshake off, and have acknowledged writes by itself.
func (s Side) compared() bool {
	return s.Link.Connected() && s.Disk.whole() && s.PeerDisk.whole() && !s.PeerPrimary
}
