package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// round is one period of a simulation: it says which faults happen, and how often.
type round struct {
	number int
	faults bool // false in a period without faults
	every  [faultKinds]time.Duration

	heartbeatLoss, heartbeatTwice float64
	heartbeatLate                 time.Duration
	corruptHeartbeats             float64 // probability that a heartbeat has impossible epochs

	lose, loseReply, straggle float64
	slow                      time.Duration // the delay of a slow message to or from the store
	stale                     float64       // probability that a read or a snapshot returns old values
	hole                      float64       // probability that a watch misses a change
	lag                       float64       // probability that a watch delivers a change late
	lagMax                    time.Duration

	diskFail float64
	diskMax  time.Duration
	late     float64 // probability that a timer fires late
	startMax time.Duration
	stopMax  time.Duration

	outage  Time // the end of the store's current outage
	written Time // when the record of an app last changed
	applied Time // when the specification last changed
}

type faultKind int

// Kinds of faults that happen now and then.
const (
	faultCrash faultKind = iota
	faultFreeze
	faultSplit
	faultPair
	faultCutOff // a node is cut off from the store
	faultOutage // the store answers nothing
	faultHint   // a node gets a false report that a connection has ended
	faultWipe   // a node crashes and loses its disk
	faultReboot
	faultWall // the wall clock jumps
	faultPause
	faultBucket
	faultCommand
	faultWardenDeath
	faultWardenPause
	faultSocket      // the socket between node and warden closes; both processes live
	faultWardenCut   // a warden is cut off from the store
	faultBoth        // node process and warden are killed or stopped together
	faultForge       // a forged proof of death, or an old one that is sent again
	faultRollback    // the store loses its latest writes
	faultSleep       // a host and its clocks are paused, like a virtual machine
	faultShortSleeps // like faultSleep, but with many short pauses
	faultRecord      // an app's record is written from outside, not by a node
	faultStall       // the store answers nothing for about as long as pulses can bridge
	faultTwin
	faultKinds int = iota
)

// calm is a round without faults.
func calm() round {
	return round{
		lagMax: 10 * time.Millisecond, diskMax: 5 * time.Millisecond,
		startMax: 200 * time.Millisecond, stopMax: 200 * time.Millisecond,
	}
}

// storm returns a round with a random mix of faults.
func (w *World) storm() round {
	c := w.faulty
	sometimes := func(p, most float64) float64 {
		if c.happens(p) {
			return most * c.Float64() * c.Float64()
		}
		return 0
	}
	ttl := w.Knobs.leaseMax()
	r := round{
		number: w.round.number + 1, faults: true,
		heartbeatLoss: sometimes(0.5, 0.6), heartbeatTwice: sometimes(0.3, 0.3),
		lose: sometimes(0.5, 0.3), loseReply: sometimes(0.5, 0.3), straggle: sometimes(0.5, 0.3),
		stale: sometimes(0.5, 0.6), hole: sometimes(0.4, 0.2), lag: sometimes(0.5, 0.5),
		lagMax: c.scale(5*time.Millisecond, ttl), diskFail: sometimes(0.3, 0.5),
		diskMax: c.scale(time.Millisecond, time.Second), late: sometimes(0.6, 1),
		startMax: time.Hour, stopMax: time.Hour,
		outage: w.round.outage, written: w.round.written, applied: w.round.applied,
	}
	if c.happens(0.4) {
		r.heartbeatLate = c.scale(10*time.Millisecond, ttl)
	}
	if c.happens(0.4) {
		r.slow = c.scale(10*time.Millisecond, ttl/7)
	}
	if w.Knobs.Corruption {
		r.corruptHeartbeats = sometimes(0.5, 0.2)
	}
	for k := range r.every {
		if c.happens(0.4) && w.allowed(faultKind(k)) {
			r.every[k] = time.Duration(float64(c.scale(4*time.Second, 10*time.Minute)) / w.Knobs.Busy)
		}
	}
	for _, k := range []faultKind{faultBucket, faultRollback, faultRecord} {
		if r.every[k] > 0 {
			r.every[k] = c.scale(2*time.Minute, time.Hour) // rare, because the cluster needs time to recover from this fault
		}
	}
	if w.Knobs.Lively || c.happens(0.3) {
		r.every[faultCommand] = c.scale(2*time.Second, time.Minute)
	}
	return r
}

func (w *World) allowed(k faultKind) bool {
	if k == faultTwin && !w.Knobs.Twin || k == faultBucket && !w.Knobs.BucketLoss || k == faultPause && !w.Knobs.Pauses ||
		k == faultRecord && !w.Knobs.Corruption || k == faultWipe && w.Knobs.Corruption || k == faultRollback && !w.Knobs.Rollback || (k == faultSleep || k == faultShortSleeps) && !w.Knobs.Sleeps {
		return false
	}
	return w.Knobs.Only == nil || slices.Contains(w.Knobs.Only, k)
}

// begin starts a round with faults.
func (w *World) begin(r round) {
	w.round = r
	for _, a := range w.nodes {
		if a.held {
			a.held = false
			w.after(w.faulty.scale(100*time.Millisecond, time.Minute), func() { w.boot(a) })
		}
	}
	for k := range r.every {
		if r.every[k] > 0 {
			w.nextFault(faultKind(k), r.number)
		}
	}
	if w.Knobs.freezeMax() > 0 && w.Knobs.Only == nil && w.frosts.happens(0.5) {
		w.pauseNetworkNowAndThen(r.number, w.frosts.scale(30*time.Second, 10*time.Minute))
	}
	if w.Knobs.Copies {
		w.beginDataFaults()
	}
	if w.Knobs.Apart && w.needs.happens(0.7) {
		w.haltNowAndThen(r.number, w.needs.scale(2*time.Second, time.Minute))
	}
	if w.Knobs.Rehearsals {
		w.rehearseNowAndThen(r.number, w.rehearsals.scale(5*time.Second, 2*time.Minute))
	}
	for _, run := range w.allRuns() {
		if run.up && !run.killed && run.end == endUp && run.knobs.CrashMean > 0 {
			w.plan(run, w.apps.mean(run.knobs.CrashMean), endCrashed)
		}
	}
}

func (w *World) nextFault(k faultKind, number int) {
	w.after(w.faulty.mean(w.round.every[k]), func() {
		if w.round.number != number || !w.round.faults {
			return
		}
		w.strike(k)
		w.nextFault(k, number)
	})
}

func (w *World) strike(k faultKind) {
	if k == faultCommand {
		w.randomCommand()
		return
	}
	w.Stats.Faults++
	a := w.nodes[w.faulty.IntN(len(w.nodes))]
	if w.trace.on {
		w.trace.line(w, a.name, "FAULT", "%s", faultNames[k])
	}
	switch k {
	case faultCrash:
		w.strikeCrash(a)
	case faultFreeze:
		w.strikeFreeze(a.host)
	case faultSplit:
		w.healLater(w.split())
	case faultPair:
		w.healLater(w.pair())
	case faultCutOff:
		w.cutStore(a, w.faulty.happens(0.8), w.faulty.happens(0.8), w.faulty.happens(0.7))
		w.healLater(func() { w.joinStore(a) })
	case faultOutage:
		w.round.outage = max(w.round.outage, w.now+w.faulty.scale(300*time.Millisecond, 2*w.Knobs.leaseMax()))
	case faultHint:
		w.tell(a, 0, machine.Disconnected{Node: w.nodes[w.faulty.IntN(len(w.nodes))].name})
	case faultWipe:
		w.strikeWipe(a)
	case faultReboot:
		w.strikeReboot(a.host)
	case faultWall:
		w.strikeDate(a.host)
	case faultPause:
		w.strikePause(a)
	case faultBucket:
		w.strikeBucket()
	case faultWardenDeath, faultWardenPause, faultSocket, faultWardenCut:
		w.strikeWarden(a, k)
	case faultBoth:
		w.strikeBoth(a)
	case faultForge:
		w.forge()
	case faultRollback:
		w.strikeRollback()
	case faultSleep:
		w.strikeSleep(a.host, w.faulty.scale(150*time.Millisecond, 3*w.Knobs.leaseMax()))
	case faultShortSleeps:
		w.strikeShortSleeps(a.host, w.faulty.IntN(40))
	case faultRecord:
		w.strikeRecord()
	case faultStall:
		w.strikeStall(a)
	case faultTwin:
		w.strikeTwin()
	}
}

// strikeBoth stops or kills a node process and its warden together. Then only the kernel can kill the
// app.
func (w *World) strikeBoth(a *simNode) {
	if a.frozen || a.pid == 0 || a.warden == nil || a.warden.stopped {
		return
	}
	if w.Knobs.Pauses && w.faulty.happens(0.5) {
		w.stopWarden(a.warden, w.faulty.scale(150*time.Millisecond, 3*w.Knobs.leaseMax()))
		w.strikePause(a)
		return
	}
	wd := a.warden
	w.strikeCrash(a)
	w.dismiss(wd)
}

var faultNames = [...]string{"crash", "freeze", "split", "pair", "cut off from the store", "outage of the store", "false hint", "disk wiped", "reboot", "wall clock", "pause", "bucket lost", "command", "warden killed", "warden stopped", "socket closed", "warden cut off", "node process and warden", "forged proof of death", "store set back", "host paused", "host paused for moments", "record corrupted", "stall of the store", "twin"}

// healLater ends a cut of the network after a while. It may end other cuts too.
func (w *World) healLater(heal func()) {
	w.after(w.faulty.scale(200*time.Millisecond, 5*w.Knobs.leaseMax()), heal)
}

func (w *World) strikeCrash(a *simNode) {
	if a.frozen || a.pid == 0 {
		return
	}
	w.crash(a)
	w.after(w.faulty.scale(20*time.Millisecond, 3*time.Minute), func() { w.boot(a) })
}

func (w *World) strikeFreeze(h *host) {
	w.freeze(h)
	w.after(w.faulty.scale(150*time.Millisecond, 3*w.Knobs.leaseMax()), func() { w.thaw(h) })
}

// strikePause suspends a node process, but not its apps. Only the kernel timer that the node has set can
// then kill the apps.
func (w *World) strikePause(a *simNode) {
	if a.pid == 0 || a.frozen || w.drowsy(a.host) {
		return
	}
	w.Stats.Pauses++
	pid, killDeadline := a.pid, a.killDeadline
	a.frozen, a.paused = true, true
	w.stands(a, true)
	w.after(w.faulty.scale(150*time.Millisecond, 3*w.Knobs.leaseMax()), func() {
		if a.pid == pid && a.paused {
			w.wake(a)
		}
	})
	if killDeadline != 0 {
		w.after(w.kernelTimer(a.host, killDeadline)-w.now, func() {
			if a.pid == pid && a.paused && !a.host.frozen {
				w.killNode(a, pid)
			}
		})
	}
}

// strikeBucket replaces the bucket by an empty one. Each client notices at a different time.
func (w *World) strikeBucket() {
	w.Stats.Buckets++
	w.store = newStore(w.id())
	w.check.Recreated()
	w.storeForgot()
	for _, a := range w.nodes {
		a.view.current, a.view.most = false, 0
		a.view.gen++
		w.schedule(event{at: w.now + w.faulty.upTo(w.Knobs.Audit), kind: kindCall, node: a.index, pid: a.pid, what: func() {
			w.viewLost(a, "another bucket")
		}})
	}
}

// strikeRollback makes the store lose its latest acknowledged writes. This happens if all its machines
// lose power before their disks have synced.
func (w *World) strikeRollback() {
	w.Stats.Rollbacks++
	w.store.setBack(w.now - w.faulty.upTo(staleMax))
	var records []policy.Record
	for _, r := range w.store.keys {
		records = append(records, r.asOf(w.now))
	}
	w.check.SetBack(records)
	w.storeForgot()
	w.round.outage = max(w.round.outage, w.now+w.faulty.upTo(time.Second))
}

// strikeRecord overwrites an app's record with garbage, an impossible epoch, or a value that the record
// had before.
func (w *World) strikeRecord() {
	r := w.store.register(policy.AppKey(w.Knobs.Specs[w.faulty.IntN(len(w.Knobs.Specs))].App))
	record := r.asOf(w.now)
	if record.App == nil {
		return
	}
	back := false
	switch rec := *record.App; w.faulty.IntN(4) {
	case 0:
		record = policy.Record{Key: r.key, Damaged: "garbage"}
	case 1:
		record = r.values[w.faulty.IntN(len(r.values))].record
		if record.App == nil {
			return
		}
		back = !record.App.High.Impossible(1) // the old value may have been corrupted, too
	default:
		rec.High = pick(w.faulty, 1<<40, policy.EpochMax/2, policy.EpochMax)
		if w.faulty.happens(0.5) {
			rec.Owner.Epoch = rec.High
		}
		record.App = &rec
	}
	w.Stats.Corrupted++
	if w.faulty.happens(0.4) {
		w.isolateServer(r.asOf(w.now).App.Owner.Node)
	}
	record.Rev, _ = w.store.cas(&policy.Write{Record: record, Expect: r.last(), ID: w.id()}, w.now)
	w.round.written = w.now
	w.check.Corrupted(record, back)
	w.publish(record.Rev)
}

// isolateServer cuts a node off from its usual server of the store, but not from the second one. The node
// can renew its lease but sees no changes. Some of the other nodes don't hear it.
func (w *World) isolateServer(n node.Name) {
	a := w.nodeOf(n)
	if a == nil {
		return
	}
	w.cutStore(a, true, true, false)
	for i := range a.cut {
		a.cut[i] = w.faulty.happens(0.5)
	}
	w.healLater(w.healNet)
}

// strikeSleep pauses a host from outside, like a virtual machine. All its clocks stand still. Only the
// time of day is corrected afterwards. Nothing on the host can notice in time, so its apps may run as
// second copies until its nodes notice and kill them.
func (w *World) strikeSleep(h *host, d time.Duration) {
	left := func(a *simNode) bool { return a.host == h && a.paused } // pausing the host would stop the kernel's timer too
	if h.frozen || slices.ContainsFunc(w.nodes, left) {
		return
	}
	w.Stats.Sleeps++
	w.freeze(h)
	h.asleep = true
	w.after(d, func() { w.thaw(h) })
}

// strikeShortSleeps pauses a host briefly many times. The pauses may add up so that a lease expires.
func (w *World) strikeShortSleeps(h *host, times int) {
	if times == 0 || h.frozen || !w.round.faults {
		return
	}
	d := w.faulty.between(10*time.Millisecond, 200*time.Millisecond)
	w.strikeSleep(h, d)
	w.after(d+w.faulty.between(time.Millisecond, 200*time.Millisecond), func() { w.strikeShortSleeps(h, times-1) })
}

// strikeDate changes a host's time of day, mostly by as little as NTP does. If Knobs.Sleeps is set, it
// never sets the date back, since that could hide a pause of the host from the nodes.
func (w *World) strikeDate(h *host) {
	if w.Knobs.Slews {
		w.strikeSlew(h)
		return
	}
	most := pick(w.faulty, time.Second, time.Second, time.Hour)
	h.date += w.faulty.upTo(most)
	if !w.Knobs.Sleeps {
		h.date -= w.faulty.upTo(2 * most)
	}
	w.looks(h)
}

func (w *World) strikeWipe(a *simNode) {
	if a.frozen {
		return
	}
	w.crash(a)
	a.disk, a.disks = machine.Memory{}, a.disks+1
	w.check.Wiped(a.name)
	w.after(w.faulty.scale(100*time.Millisecond, time.Minute), func() { w.boot(a) })
}

func (w *World) strikeReboot(h *host) {
	for _, a := range w.nodes {
		if a.host == h && a.frozen {
			return
		}
	}
	w.reboot(h)
	w.after(w.faulty.scale(time.Second, time.Minute), func() {
		for _, a := range w.nodes {
			if a.host == h {
				w.boot(a)
			}
		}
	})
}

// heal ends all faults of the network, hosts, nodes and wardens.
func (w *World) heal(number int) {
	outage, written, applied := w.round.outage, w.round.written, w.round.applied
	w.round = calm()
	w.round.number, w.round.written, w.round.applied = number, written, applied
	w.round.outage = min(outage, w.now)
	w.healNet()
	w.endTwin()
	for _, h := range w.hosts {
		w.thaw(h)
	}
	for _, a := range w.nodes {
		if a.paused {
			w.wake(a)
		}
	}
	for _, wd := range slices.Clone(w.wardens) {
		wd.cut = false
		w.resume(wd)
	}
	w.endAbandoned()
	for _, r := range w.allRuns() {
		switch {
		case r.cleanup == cleanupDue, r.stuck, r.wrongData:
		case r.up && (r.end == endCrashed || r.end == endExited || r.end == endKilled && !r.killed):
			r.gen++ // cancels the planned crash
			r.end = endUp
		case r.end == endFailed:
			r.end = endUp
		}
	}
}
