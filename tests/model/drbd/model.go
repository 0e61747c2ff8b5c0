// Package drbd runs the real internal/policy/drbd against a model of two DRBD 8.4 kernels and a store.
// docs/dev/drbd.md lists the facts about the kernel that the model assumes.
//
// Each side notices a lost link, a lost disk of its peer and the end of a resync by itself. A write to the store may be
// applied at any later time, even after a power loss, and its answer may be late or lost. One node at a time holds the app.
// A primary writes whenever its kernel allows that, even after its node has lost the app.
package drbd

import (
	rules "github.com/regent/regent/internal/policy/drbd"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/model"
)

// Flaw is a wrong version of the rules. Most flaws hide a fact from the real rules, which disables one guard.
type Flaw string

// The flaws that the model must detect.
const (
	NoAttachments   Flaw = "the record names nodes, not attachments"
	NoName          Flaw = "a side that the record does not name may claim"
	TrustsOldDisk   Flaw = "a Consistent or Outdated disk counts as UpToDate"
	AlwaysAhead     Flaw = "a side that has booted need not be ahead"
	NeverAhead      Flaw = "being ahead proves nothing"
	NoResyncMark    Flaw = "the record does not tell of a resync"
	NoResyncHandler Flaw = "a resync begins without a claim"
	NoFenceWrite    Flaw = "the fence-peer handler writes nothing"
	NoPromoteWrite  Flaw = "a promotion writes nothing"
	SkipsSameWrite  Flaw = "a claim that changes nothing is not written"
	NoCompare       Flaw = "a write ignores the revision"
	IgnoresPeerRole Flaw = "a handshake with a primary counts as a proof"
	StandbyUpdates  Flaw = "a standby changes the record like a primary"
	OffersAlways    Flaw = "a side offers its copy without a connection"
	NoHandOver      Flaw = "a side never hands the record to its peer"
	ResumesFirst    Flaw = "a demotion resumes the I/O before the detach"
	StaysConnected  Flaw = "a demotion does not disconnect first"
	NeverDiscards   Flaw = "the other side keeps its data after an accept"
	FormerUpdates   Flaw = "a primary that the record does not name changes it"
	UnprovedUpdates Flaw = "the only named side changes the record without a proof"
	ForgetsResync   Flaw = "the record forgets a resync that was broken off"
	NoSecondTry     Flaw = "a resync can't go on after its source has booted"
)

// Limit is an event against which the rules don't protect. docs/dev/drbd.md describes each.
type Limit string

// The limits.
const (
	Disconnect      Limit = "somebody runs drbdadm disconnect"
	AttachToPrimary Limit = "somebody attaches a disk to a primary"
	BothDisks       Limit = "a primary loses its disk before it knows that its peer has lost one"
	OldPeer         Limit = "a primary misses the end of a resync, writes alone, loses its disk, and connects again"
	FormerPrimary   Limit = "a former primary, not demoted yet, meets a successor that has lost its disk"
	EarlyAck        Limit = "a primary without a disk acknowledges a write before its peer knows of the loss"
	LastCopy        Limit = "a promotion counts as wrong even if the missing writes were on a replaced disk"
)

// Model has the bounds, and at most one flaw or limit.
type Model struct {
	Faults uint8
	Flaw   Flaw
	Limit  Limit
}

type who uint8

const nobody who = 2

var names = [2]node.Name{"n1", "n2"}

func (i who) String() string { return string(names[i]) }

// State is the state of the store and both machines.
type State struct {
	side     [2]side
	link     bool // the connection carries packets
	record   record
	holder   who
	faults   uint8
	replaced bool
	lateLoss bool // a primary has lost its disk after its peer's end of a resync, and before its own
	broken   breach
}

type side struct {
	kernel
	disk     disk
	offer    age // the latest offer that the peer's node has from this side
	node     request
	handler  request
	demotion uint8 // how many steps of a demotion with suspended I/O are done
}

type breach uint8

const (
	stalePromotion breach = iota + 1
	staleWrite
	splitBrain
)

var breaches = [...]string{"", "a side is promoted without all acknowledged writes", "a primary writes to old data", "split brain"}

type steps = model.Steps[State]

// First implements model.System. The sides are connected and equal, and there is no record.
func (m *Model) First() State {
	one := side{
		kernel: kernel{state: upToDate, peer: upToDate, link: rules.Established},
		disk:   disk{state: upToDate, generation: 1, complete: true},
	}
	return State{side: [2]side{one, one}, link: true, holder: nobody, faults: m.Faults}
}

// Next implements model.System.
func (m *Model) Next(s *State, x *steps) {
	for i := range nobody {
		m.kernel(s, x, i)
		m.node(s, x, i)
		m.store(s, x, i)
		if s.faults > 0 {
			m.faults(s, x, i)
		}
	}
	m.connect(s, x)
	for to := range x.All {
		to.normalize()
	}
}

// Broken implements model.System.
func (*Model) Broken(s *State) string { return breaches[s.broken] }

// Settled implements model.System. A primary writes to both disks, and the record names both. Or no data is left.
func (*Model) Settled(s *State) bool {
	if s.side[0].disk.state == inconsistent && s.side[1].disk.state == inconsistent {
		return s.replaced
	}
	if s.holder == nobody || !s.link {
		return false
	}
	k := s.side[s.holder].kernel
	return k.primary && !k.suspended && k.state == upToDate && k.peer == upToDate && s.record.copies == [2]age{present, present}
}

// fault adds a step that uses up one fault.
func fault(s *State, x *steps, format string, args ...any) *State {
	to := x.Add(s, false, format, args...)
	to.faults--
	return to
}

func (m *Model) faults(s *State, x *steps, i who) {
	me := &s.side[i]
	if s.link && i == 0 {
		fault(s, x, "the link is lost").link = false
	}
	if s.holder == i {
		to := fault(s, x, "%v loses the app", i)
		to.release(i)
	}
	to := fault(s, x, "%v loses power, and boots", i)
	to.reset(i)
	if to.holder == i {
		to.release(i)
	}
	unmarked := me.primary && me.disk.base == 0 && !s.side[1-i].disk.complete
	if me.state != diskless && (!unmarked || m.Limit == BothDisks) {
		fault(s, x, "%v loses its disk", i).detach(i)
	}
	if me.state == diskless && me.disk.generation != 0 && s.record != (record{}) {
		to := fault(s, x, "%v gets an empty disk", i)
		to.side[i].disk = disk{state: inconsistent}
		to.replaced = true
	}
	if !me.primary && s.agreed() {
		to := fault(s, x, "%v takes the resource down", i)
		to.part(i)
		to.reset(i)
		if m.Limit == Disconnect {
			fault(s, x, "%v disconnects", i).part(i)
		}
	}
}

// normalize numbers the generations in the order of their appearance, so that equal states look equal.
func (s *State) normalize() {
	var number [fresh + 4]uint8
	var used uint8
	for i := range s.side {
		me := &s.side[i]
		for _, g := range [...]*uint8{&me.disk.generation, &me.disk.base, &me.exposed} {
			if *g != 0 && number[*g] == 0 {
				used++
				number[*g] = used
			}
			*g = number[*g]
		}
	}
}
