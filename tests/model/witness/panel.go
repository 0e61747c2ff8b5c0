// Package witness has four models of the section "Witnesses" in docs/dev/protocol.md. [Model] has rules 1 to 5: it shows
// why no app runs after its session is expired. [Loss] has rule 6: it shows why no app runs after the wait for
// lost data. [Gone] has rules 7 and 8. [Pair] has the short lease. See package model.
//
// Node n1 owns the app. Fence is as long as TTL, which is the worst case. A pulse may be sent at any time, and no renewal
// ever has to be. So the models include a node that rests on pulses.
package witness

import (
	"fmt"
	"math/bits"
	"strings"
)

// Ticks counts steps of the clock.
type Ticks uint8

// Lease has the times of a lease.
type Lease struct{ TTL, Grace Ticks }

// after returns the time that a renewal or pulse of the given age leaves until the deadline.
func (l Lease) after(age Ticks) Ticks { return l.TTL - min(age, l.TTL) }

// capped returns the age with which a pulse counts, given the age of the last acknowledged renewal.
func (l Lease) capped(pulse, acked Ticks) Ticks { return max(pulse, acked-min(acked, l.Grace)) }

// grow adds a tick, up to a limit above which all ages are alike.
func (t *Ticks) grow(limit Ticks) { *t = min(*t+1, limit) }

// shrink takes a tick away, down to zero.
func (t *Ticks) shrink() { *t = max(*t, 1) - 1 }

// ID is one of the nodes.
type ID uint8

// Owner is the node that runs the app.
const Owner ID = 0

func (id ID) String() string { return fmt.Sprintf("n%d", id+1) }

// Set is a set of nodes.
type Set uint8

// Sets of one node each.
const (
	N1 Set = 1 << iota
	N2
	N3
	N4
	N5
	N6
)

// Has reports whether the node is in the set.
func (s Set) Has(id ID) bool { return s&(1<<id) != 0 }

// Len returns the number of nodes in the set.
func (s Set) Len() int { return bits.OnesCount8(uint8(s)) }

// all lists the nodes in the set.
func (s Set) all(yield func(ID) bool) {
	for ; s != 0; s &= s - 1 {
		if !yield(ID(bits.TrailingZeros8(uint8(s)))) {
			return
		}
	}
}

func (s Set) String() string {
	if s == 0 {
		return "nobody"
	}
	var names []string
	for id := range s.all {
		names = append(names, id.String())
	}
	return strings.Join(names, "+")
}

// choices lists the witnesses that a write may name: nobody, or the owner and at least so many nodes of the panel.
// A panel with only the owner stands for a sole voter.
func (s Set) choices(least int) func(func(Set) bool) {
	return func(yield func(Set) bool) {
		for named := N1; named <= s|N1; named += 2 {
			if named&^(s|N1) == 0 && (named&s).Len() >= least && !yield(named) {
				return
			}
		}
		yield(0)
	}
}

func (s Set) majority() int { return s.Len()/2 + 1 }
