package lease

import (
	"cmp"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/internal/clock"
	"github.com/regent/regent/policy/node"
)

// Who must answer this node's pulses? Each write of the session record names witnesses. A node and its witnesses always
// include a majority of the panel. So any working quorum has a witness, and a node that hears half of the panel knows
// whether somebody lives on pulses.

// Witness is another node that must answer this node's pulses.
type Witness struct {
	Name node.Name
	Disk policy.DiskID

	answered Moment // when the latest pulse that it has answered was sent
}

// Panel describes the nodes that can be witnesses.
type Panel struct {
	Size      int
	Ready     []Witness // the other members that could answer now
	HasSelf   bool
	AreVoters bool
	OlderNode bool // some node knows no witnesses, and would wait for Lease.Grace in each failover
}

// NameWitnesses puts the witnesses into a record that this node is about to write, unless the session must do without
// pulses. The node names its own data directory too: its next process knows that this one is dead.
func (l *State) NameWitnesses(rec *policy.SessionRecord, own policy.DiskID, p Panel) {
	if t := l.terms; own == "" || t.Grace == 0 || t.TTL+t.Grace > policy.TTLMax || p.OlderNode {
		p = Panel{}
	}
	if l.session.pulses.noteWrite(p.Ready, p.suffices()); !p.suffices() {
		return
	}
	disks := []string{string(own)}
	for _, w := range p.Ready {
		disks = append(disks, string(w.Disk))
	}
	rec.Witnesses, rec.Quiet, rec.TTL = strings.Join(disks, " "), rec.TTL, rec.TTL+policy.Duration(l.terms.Grace)
}

// suffices reports whether a majority is ready. A sole voter needs no witness, because the store can't outlive it.
func (p Panel) suffices() bool {
	count := len(p.Ready)
	if p.HasSelf {
		count++
	}
	return 2*count > p.Size && (len(p.Ready) > 0 || p.AreVoters)
}

// OverdueAt returns when a third of Lease.Fence has passed without a renewal.
func (l *State) OverdueAt() clock.Instant { return l.session.acked.At.Add(l.terms.Fence() / 3) }

// PulseAt returns when the next pulse is due: one for each heartbeat, from OverdueAt on.
func (l *State) PulseAt() clock.Instant {
	return max(l.OverdueAt(), l.session.pulses.sentAt.Add(l.terms.Heartbeat))
}

// pulses says whose answers keep a session alive. The store may have any write since the last acknowledged one, so
// the witnesses of all these writes must answer.
type pulses struct {
	needed  []Witness
	count   bool // each of these writes names witnesses
	sentAt  clock.Instant
	refused policy.Revision // a renewal that expected this revision was refused: the store may have lost the session

	latest      []Witness // of the latest write
	latestCount bool
}

func (p *pulses) noteWrite(chosen []Witness, count bool) {
	p.latest, p.latestCount, p.count = chosen, count, p.count && count
	for _, w := range chosen {
		if p.find(w.Disk) < 0 {
			p.needed = append(slices.Clip(p.needed), w)
		}
	}
}

// noteAcknowledged is called for the latest write. A witness that stays keeps its answer.
func (p *pulses) noteAcknowledged() {
	needed := slices.Clone(p.latest)
	for i, w := range needed {
		if j := p.find(w.Disk); j >= 0 {
			needed[i] = p.needed[j]
		}
	}
	p.needed, p.count = needed, p.latestCount
}

func (p *pulses) find(disk policy.DiskID) int {
	return slices.IndexFunc(p.needed, func(w Witness) bool { return w.Disk == disk })
}

// slowest returns the witness with the oldest answer. There must be one.
func (p *pulses) slowest() Witness {
	return slices.MinFunc(p.needed, func(a, b Witness) int { return cmp.Compare(a.answered.At, b.answered.At) })
}

// noteAnswer reports whether the answer is new, and comes from a needed witness.
func (p *pulses) noteAnswer(a Answer) bool {
	i := p.find(a.Witness)
	if i < 0 || a.Sent.At > p.sentAt || a.Sent.At <= p.needed[i].answered.At {
		return false
	}
	p.needed = slices.Clone(p.needed) // a status may share the list
	p.needed[i].answered = a.Sent
	return true
}
