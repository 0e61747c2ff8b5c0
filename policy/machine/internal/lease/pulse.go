package lease

import (
	"cmp"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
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

	Own     policy.DiskID // of this node; empty: it has no witnesses
	Long    []node.Name   // the other members that are known to have no short lease
	Exposed bool          // see policy.View
}

// usable returns an empty panel if the session must do without pulses.
func (p Panel) usable(t policy.Lease) Panel {
	if p.Own == "" || t.Grace == 0 || t.TTL+t.Grace > policy.TTLMax {
		return Panel{}
	}
	return p
}

// NameWitnesses puts the witnesses into a record that this node is about to write, unless the session must do without
// pulses. The node names its own data directory too: its next process knows that this one is dead.
func (l *State) NameWitnesses(now clock.Instant, rec *policy.SessionRecord, p Panel) {
	p = p.usable(l.terms)
	if near, pair := l.planShort(now, p); pair {
		rec.Pair = policy.Duration(l.terms.Short)
		l.session.short.noteWrite(near, p.Ready)
	} else {
		l.session.short.noteWrite(near, nil)
	}
	if l.session.pulses.noteWrite(p.Ready, p.suffices()); !p.suffices() {
		return
	}
	disks := []string{string(p.Own)}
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

// OverdueAt returns when a third of Lease.Fence has passed without a renewal, or a pulse that has replaced one.
func (l *State) OverdueAt() clock.Instant { return l.session.rest.fresh.Add(l.terms.Fence() / 3) }

// PulseAt returns when the next pulse is due. One precedes each renewal, and one goes with each heartbeat
// from OverdueAt on. A short lease needs them all the time.
func (l *State) PulseAt() clock.Instant {
	s, last := &l.session, l.session.pulses.sentAt
	switch {
	case s.short.binds():
		return last.Add(shortInterval(l.terms))
	case last >= l.OverdueAt():
		return last.Add(l.terms.Heartbeat)
	}
	return min(l.OverdueAt(), s.rest.pulseAt(s.renewAt, last, l.terms.Renew))
}

// pulses says whose answers keep a session alive. The store may have any write since the last acknowledged one, so
// the witnesses of all these writes must answer.
type pulses struct {
	needed  witnesses
	count   bool // each of these writes names witnesses
	sentAt  clock.Instant
	refused policy.Revision // a renewal that expected this revision was refused: the store may have lost the session

	latest      []Witness // of the latest write
	latestCount bool
}

func (p *pulses) noteWrite(chosen []Witness, count bool) {
	p.latest, p.latestCount, p.count = chosen, count, p.count && count
	p.needed = p.needed.with(chosen)
}

// noteAcknowledged is called for the latest write.
func (p *pulses) noteAcknowledged() { p.needed, p.count = p.needed.only(p.latest), p.latestCount }

// slowest returns the witness with the oldest answer. There must be one.
func (p *pulses) slowest() Witness { return slices.MinFunc(p.needed, byAnswer) }

func byAnswer(a, b Witness) int { return cmp.Compare(a.answered.At, b.answered.At) }

// witnesses is a list with their latest answers. It never changes in place, because a status may share it.
type witnesses []Witness

func (all witnesses) find(disk policy.DiskID) int {
	return slices.IndexFunc(all, func(w Witness) bool { return w.Disk == disk })
}

func (all witnesses) with(more []Witness) witnesses {
	for _, w := range more {
		if all.find(w.Disk) < 0 {
			all = append(slices.Clip(all), w)
		}
	}
	return all
}

// only returns the chosen witnesses. One that stays keeps its answer.
func (all witnesses) only(chosen []Witness) witnesses {
	kept := slices.Clone(chosen)
	for i, w := range kept {
		if j := all.find(w.Disk); j >= 0 {
			kept[i] = all[j]
		}
	}
	return kept
}

func (all witnesses) names() (names []node.Name) {
	for _, w := range all {
		names = append(names, w.Name)
	}
	return names
}

// noteAnswer reports whether the answer is new, and comes from one of these witnesses.
func (all *witnesses) noteAnswer(a Answer) bool {
	i := all.find(a.Witness)
	if i < 0 || a.Sent.At <= (*all)[i].answered.At {
		return false
	}
	*all = slices.Clone(*all)
	(*all)[i].answered = a.Sent
	return true
}
