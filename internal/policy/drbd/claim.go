package drbd

import "github.com/regent/regent/policy/node"

// Cause says why a side must wait.
type Cause string

// The causes.
const (
	None        Cause = ""
	NoData      Cause = "no-data"      // the disk is missing, empty or half copied
	Behind      Cause = "behind"       // the record names only the other side
	Unproved    Cause = "unproved"     // the disk may be current, but only a meeting with the peer's disk can show that
	NoRecord    Cause = "no-record"    // the first record needs both disks
	PeerPrimary Cause = "peer-primary" // the other side is not demoted yet
	PeerHasData Cause = "peer-data"    // DRBD has compared the disks, so there is nothing to accept
)

// doubt says why the side may lack an acknowledged write.
// UpToDate alone proves nothing: DRBD gives that state to any whole disk that meets a peer without data.
func (r Record) doubt(me node.Name, s Side) Cause {
	switch {
	case !s.Disk.whole():
		return NoData
	case r == Record{}:
		return doubtWithoutRecord(s)
	case !r.names(me):
		return Behind
	case s.Disk != UpToDate:
		return Unproved
	case r.First == Copy{me, s.Attachment}, r.Second == Copy{me, s.Attachment}:
		return None
	case s.compared(), r.wasAlone(s):
		return None
	}
	return Unproved
}

func doubtWithoutRecord(s Side) Cause {
	firstSync := s.Link == Source && s.PeerDisk == Inconsistent
	if s.Disk == UpToDate && (s.compared() || firstSync) {
		return None
	}
	return NoRecord
}

// wasAlone reports whether the peer can't have taken writes while this side's disk was away.
func (r Record) wasAlone(s Side) bool {
	unfinished := s.Link == Source && s.PeerDisk == Inconsistent
	return s.Ahead && (!r.Resync || unfinished)
}

// Claim returns the record that makes the side the only current one, or a cause.
// The caller must write it even if it is unchanged: the new revision defeats an Update that is still under way.
//
// The handler before-resync-source calls it, and lets the resync begin only after the write.
func (r Record) Claim(me node.Name, s Side) (Record, Cause) {
	if cause := r.doubt(me, s); cause != None {
		return r, cause
	}
	return r.only(me, s), None
}

// Promote is the Claim of the node that holds the app. After the write, that node may promote its side, without force.
func (r Record) Promote(me node.Name, s Side) (Record, Cause) {
	if s.PeerPrimary {
		return r, PeerPrimary
	}
	return r.Claim(me, s)
}

// ExitCode is the answer of a handler to the kernel.
type ExitCode int

// The answers of the handlers.
const (
	ExitResync  ExitCode = 0 // before-resync-source: the resync may begin
	ExitRefused ExitCode = 1 // fence-peer: I/O stays suspended; before-resync-source: DRBD disconnects
	ExitFenced  ExitCode = 4 // fence-peer: the peer is outdated, and this side writes alone
)

// Accept returns the record for "regent accept". After the write, the node disconnects, begins a new generation,
// and promotes its side with force.
// The caller must know that no node runs the app, and that the other side is not primary.
func (r Record) Accept(me node.Name, s Side) (Record, Cause) {
	switch {
	case !s.Disk.whole():
		return r, NoData
	case s.PeerPrimary:
		return r, PeerPrimary
	case s.compared():
		return r, PeerHasData
	}
	return Record{First: Copy{me, s.Attachment}, Accepted: true}, None
}

// Discards reports whether the side connects with --discard-my-data.
func (r Record) Discards(me node.Name, s Side) bool {
	return r.Accepted && !r.names(me) && !s.Primary
}
