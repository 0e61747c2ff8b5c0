// Package pace (not for users) decides how many bytes of bulk data may be on their way to a node, or to a disk.
//
// Those bytes share links and connections with heartbeats and renewals, which wait behind them. So a sender measures
// its round trips, and sends only as much as keeps the queue short. LEDBAT (RFC 6817) has the same idea.
package pace

import "time"

// Limits of a window, in bytes.
const (
	Least = 2 << 10

	// Most is for all windows of a node together. If a fast link suddenly falls to 10 Mbit/s, these bytes
	// take 0.4 s, and nobody suspects the node yet.
	Most = 512 << 10
)

const (
	queueing   = 40 * time.Millisecond  // what a sender may add to a round trip
	longestAim = 350 * time.Millisecond // a sender never fills a queue beyond this round trip
	step       = 1 << 10                // all senders grow by these bytes in a round trip, so their shares even out

	// TCP needs a round trip to repeat a lost packet, and all later bytes wait for it. Losses can follow one another.
	repairTrips = 4

	// A link with a short queue drops packets before a round trip grows much. TCP then stalls for 200 ms or more, and
	// so do the heartbeats. After such a stall, a sender adds less to a round trip for a while.
	stall            = 200 * time.Millisecond
	cautiousQueueing = 8 * time.Millisecond
	cautiousFor      = 2 * time.Minute

	// The short queue may be this node's own. The path that keeps it full then never stalls, but the others do.
	// It must make room before their TCP tries again, so a shorter silence counts here.
	starving = stall / 2

	// A window starts anew after this many round trips. The queue then drains, and so a sender that has begun behind
	// the queue of another one sees the empty path.
	tripsPerCycle = 200
)

// Window is for all bytes from one node to another. The zero value is ready. Times count from any fixed moment.
type Window struct {
	extra   float64       // bytes above Least
	flying  int           // sent, and not yet confirmed
	movedAt time.Duration // the last confirmation, or the first message after a rest
	cycleAt time.Duration
	path    path
}

// Piece returns how many bytes the next message may have, or 0 if the sender must wait. The sender has bytes
// on their way to this number of other nodes.
func (w *Window) Piece(now time.Duration, others int) int {
	if now-w.cycleAt > w.path.cycle() {
		w.extra, w.cycleAt = 0, now
	}
	size := min(w.size(), Most/(others+1))
	if w.flying >= size {
		return 0
	}
	return size / 4
}

// Busy reports whether bytes are on their way.
func (w *Window) Busy() bool { return w.flying > 0 }

// Consider makes this window cautious if the window of another node starves. A path without a first round trip may just be long.
func (w *Window) Consider(other *Window, now time.Duration) {
	if other.Busy() && other.path.known && now-other.movedAt >= 2*other.path.base+starving {
		w.path.stalled(now)
	}
}

// Sent counts a message.
func (w *Window) Sent(bytes int, now time.Duration) {
	if !w.Busy() {
		w.movedAt = now
	}
	w.flying += bytes
}

// Abandoned is for a message that nobody will confirm.
func (w *Window) Abandoned(bytes int) { w.flying -= bytes }

// Confirmed is for a message that has arrived.
func (w *Window) Confirmed(bytes int, sent, now time.Duration) {
	trip := now - sent
	w.path.measure(trip, now)
	used := 2*w.flying >= w.size() // otherwise a quick answer says nothing about a full window
	w.flying -= bytes
	w.movedAt = now

	// In one round trip, the window grows or shrinks by up to a half.
	aim := w.path.aim()
	switch {
	case w.path.hasQueue(now):
		excess := min(float64(trip-aim)/float64(aim), 1)
		w.extra -= float64(bytes) * excess / 2
	case used && trip < aim:
		spare := float64(aim-trip) / float64(aim-w.path.base)
		w.extra += float64(bytes) * (spare/2 + step/float64(w.size()))
	}
	w.extra = min(max(w.extra, 0), Most-Least)
}

func (w *Window) size() int { return Least + int(w.extra) }

// path knows the round trip without a queue. A minimum of recent trips would include the sender's own queue, and so
// creep up. The base rises only if all trips stay late for several cycles, during which the sender has backed off.
type path struct {
	known bool
	base  time.Duration

	cautious  bool
	stalledAt time.Duration

	lateTrips int // in a row
	lateSince time.Duration
	lateLeast time.Duration
}

func (p *path) aim() time.Duration {
	if p.cautious { // a long path has more jitter
		return min(p.usualAim(), p.base+cautiousQueueing+p.base/4)
	}
	return p.usualAim()
}

func (p *path) usualAim() time.Duration { return min(p.base+queueing, longestAim) }

// hasQueue tells a queue from lost packets. A queue makes all trips late, and a loss only those until TCP has repaired it.
func (p *path) hasQueue(now time.Duration) bool {
	return p.lateTrips > 0 && now-p.lateSince >= min(repairTrips*p.base, longestAim)
}

func (p *path) cycle() time.Duration { return tripsPerCycle * p.usualAim() }

func (p *path) stalled(now time.Duration) { p.cautious, p.stalledAt = true, now }

func (p *path) measure(trip, now time.Duration) {
	if !p.known || trip < p.base {
		p.known, p.base = true, trip
	}
	if trip >= repairTrips*p.base+stall {
		p.stalled(now)
	} else if now-p.stalledAt > cautiousFor {
		p.cautious = false
	}
	if trip <= p.aim() {
		p.lateTrips = 0
		return
	}
	if p.lateTrips == 0 {
		p.lateSince = now
	}
	p.lateTrips++
	if trip < p.lateLeast || now-p.lateSince < p.cycle() { // the first late trips may have taken the old path
		p.lateLeast = trip
	}
	if p.lateTrips > tripsPerCycle && now-p.lateSince > 3*p.cycle() {
		p.base, p.lateTrips = p.lateLeast, 0
	}
}
