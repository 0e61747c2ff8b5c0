package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/fence/proof"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/sim/checkers"
)

// warden is the helper of one node process. Package proof makes the warden's decisions, as in
// production. The socket, the clock, the kernel timer and the connection to the store are simulated.
type warden struct {
	node  *simNode
	pid   checkers.PID // the node process that the warden watches
	proof proof.Warden[uint64]

	over    bool
	stopped bool            // the warden is suspended, alone or together with its host
	inbox   []func()        // messages that arrive while the warden is suspended
	last    machine.Instant // when the kernel kills the warden, unless the node extends this deadline; 0: never
	alarmAt Time            // when the warden next checks its deadline; 0 means never
	acting  bool            // the warden has begun to kill the node and its apps
	cut     bool            // the warden is cut off from the store
	until   Time            // when the warden stops trying to write the proof of death
}

// wardenMode says what the start of an app does if there is no warden.
type wardenMode int

const (
	wardenAuto    wardenMode = iota // the start waits for a warden, at most for a renewal period
	wardenOff                       // the app starts at once; there never is a warden
	wardenRequire                   // the start fails
)

// tellWarden gives a warden a message. A stopped warden reads it later.
func (w *World) tellWarden(wd *warden, f func()) {
	switch {
	case wd == nil || wd.over:
	case wd.stopped:
		wd.inbox = append(wd.inbox, f)
	default:
		f()
	}
}

// startWarden starts a warden for the current node process, after d.
func (w *World) startWarden(a *simNode, d time.Duration) {
	if w.Knobs.Warden == wardenOff {
		return
	}
	pid := a.pid
	w.after(d, func() {
		switch {
		case a.pid != pid || a.warden != nil:
		case a.frozen:
			w.startWarden(a, 50*time.Millisecond)
		default:
			w.Stats.Wardens++
			wd := &warden{node: a, pid: pid}
			wd.proof.NodeRun = proof.NodeRun{Node: a.name, Process: w.processes[pid].nonce, TTL: a.lease.TTL}
			a.warden, a.wardenUp = wd, false
			w.wardens = append(w.wardens, wd)
			w.after(w.faulty.upTo(5*time.Millisecond), func() { w.greet(a, wd) })
		}
	})
}

// greet tells a new warden which processes exist. Then the starts that waited for a warden
// continue.
func (w *World) greet(a *simNode, wd *warden) {
	if a.pid != wd.pid || a.warden != wd {
		return
	}
	if a.frozen {
		w.after(50*time.Millisecond, func() { w.greet(a, wd) })
		return
	}
	a.wardenUp = true
	w.tellWarden(wd, func() {
		for _, r := range a.runs {
			wd.proof.Add(r.id)
			w.exec(r)
		}
		wd.proof.MarkComplete()
		a.armed = 0
		w.armWarden(a)
	})
}

// admit lets an instance execute its command as soon as a warden watches it, or when the wait for a
// warden times out.
func (w *World) admit(r *run) {
	a := r.node
	if w.Knobs.Warden == wardenOff {
		w.exec(r)
		return
	}
	if a.warden != nil && a.wardenUp {
		wd := a.warden
		w.tellWarden(wd, func() {
			wd.proof.Add(r.id)
			w.exec(r)
		})
	}
	if r.waiting {
		w.after(a.lease.Renew, func() {
			switch {
			case !r.waiting || r.gone || r.orphan:
			case w.Knobs.Warden == wardenRequire:
				w.plan(r, 0, endFailed)
			default:
				w.exec(r)
			}
		})
	}
}

// armWarden tells the warden how long the apps of its node may run. The warden acts a little before
// the kernel does.
func (w *World) armWarden(a *simNode) {
	wd := a.warden
	if wd == nil || !a.wardenUp || a.armed == a.killDeadline {
		return
	}
	a.armed = a.killDeadline
	at, last := a.killDeadline, a.killDeadline
	if at != 0 {
		at, last = at.Add(-a.lease.Late/2), last.Add(a.lease.TTL) // time for a late warden to finish
	}
	w.tellWarden(wd, func() {
		wd.proof.Arm(time.Duration(at))
		wd.last = last
		w.setAlarm(wd, at)
	})
}

// setAlarm schedules the warden's next check of its deadline. An earlier alarm is kept, because each
// alarm schedules the next.
func (w *World) setAlarm(wd *warden, at machine.Instant) {
	due := w.kernelTimer(wd.node.host, at)
	if at == 0 || wd.alarmAt != 0 && wd.alarmAt <= due {
		return
	}
	wd.alarmAt = max(due, w.now) + w.lateness()/2
	alarm := wd.alarmAt
	w.after(alarm-w.now, func() {
		if wd.alarmAt != alarm {
			return
		}
		w.tellWarden(wd, func() {
			wd.alarmAt = 0
			now := wd.node.host.clock.read(w.now)
			switch {
			case wd.proof.DeadlinePassed(time.Duration(now)):
				w.killAndCertify(wd)
			case wd.last != 0:
				w.setAlarm(wd, wd.last.Add(-wd.node.lease.TTL-wd.node.lease.Late/2))
			}
		})
	})
}

// killAndCertify kills a node process and everything that it has started.
func (w *World) killAndCertify(wd *warden) {
	if wd.over || wd.acting {
		return
	}
	w.Stats.WardenKills++
	wd.acting, wd.last = true, 0
	if w.trace.on {
		w.trace.line(w, wd.node.name, "KILL ALL", "pid %d, %d groups", wd.pid, wd.proof.Groups())
	}
	w.killFor(wd, wd.proof.BeginKill(time.Duration(wd.node.host.clock.read(w.now))))
	w.lookAgain(wd, w.apps.between(500*time.Microsecond, 5*time.Millisecond))
}

func (w *World) killFor(wd *warden, targets []proof.Target[uint64]) {
	for _, t := range targets {
		if t.IsNode {
			w.killNode(wd.node, wd.pid)
			continue
		}
		if r := w.runs[t.Group]; r != nil {
			w.killGroup(r)
		}
	}
}

// killNode sends SIGKILL to a node process. Its supervisor starts a new process.
func (w *World) killNode(a *simNode, l checkers.PID) {
	if a.pid != l {
		return
	}
	w.crash(a)
	w.after(w.faulty.scale(20*time.Millisecond, time.Minute), func() { w.boot(a) })
}

// killGroup sends SIGKILL to an instance's whole process group. The node that started the instance
// uses killApp instead.
func (w *World) killGroup(r *run) {
	if r.killed && r.end == endKilled {
		return
	}
	r.killed = true
	w.plan(r, min(w.killTime(r), r.left(w.now)), endKilled)
}

func (w *World) lookAgain(wd *warden, d time.Duration) {
	w.after(d, func() { w.tellWarden(wd, func() { w.look(wd) }) })
}

// look makes the warden check whether all processes that it killed are gone.
func (w *World) look(wd *warden) {
	now := time.Duration(wd.node.host.clock.read(w.now))
	targets, verdict := wd.proof.Check(now, w.processes[wd.pid].over, func(id uint64) bool { return w.runs[id] == nil })
	switch verdict {
	case proof.Wait:
		w.killFor(wd, targets)
		w.lookAgain(wd, w.apps.between(time.Millisecond, 20*time.Millisecond))
	case proof.Certify:
		wd.until = w.now + wd.proof.Patience()
		w.certify(wd)
	default:
		w.dismiss(wd)
	}
}

// dismiss ends a warden, for whatever reason.
func (w *World) dismiss(wd *warden) {
	if wd.over {
		return
	}
	wd.over, wd.inbox = true, nil
	w.wardens = slices.DeleteFunc(w.wardens, func(o *warden) bool { return o == wd })
	for _, r := range w.allRuns() {
		if r.pid == wd.pid && r.orphan {
			w.abandon(r)
		}
	}
	a := wd.node
	if a.warden != wd {
		return
	}
	a.warden, a.wardenUp = nil, false
	w.startWarden(a, w.faulty.between(25*time.Millisecond, 300*time.Millisecond))
}

// certify tries once to write a proof of death. It reads the session record and replaces exactly the
// value that it has read. After any error it reads again.
func (w *World) certify(wd *warden) {
	again := func(d time.Duration) {
		w.after(d, func() { w.tellWarden(wd, func() { w.certify(wd) }) })
	}
	switch {
	case w.now > wd.until:
		w.dismiss(wd)
		return
	case wd.cut || w.now < w.round.outage || w.stores.happens(w.round.lose):
		again(w.stores.between(10*time.Millisecond, 410*time.Millisecond))
		return
	}
	w.after(w.hop(), func() {
		at := w.now
		if w.stores.happens(w.round.stale) {
			at -= w.stores.upTo(staleMax)
		}
		read := w.store.register(policy.NodeKey(wd.node.name)).asOf(at)
		write, over := wd.proof.MarkDead(read, policy.TimeOf(realBegin.Add(w.now)), "warden of "+string(processName(wd.pid)), w.now)
		if over {
			w.after(w.hop(), func() { w.dismiss(wd) })
			return
		}
		write.ID = w.id()
		w.check.Certifies(read, &write)
		d := 2 * w.hop()
		if w.stores.happens(w.round.straggle) {
			d = w.stores.upTo(4 * time.Second) // the write arrives after the warden has stopped waiting for it
		}
		w.after(d, func() { w.proofArrives(wd, write, d) })
		if d > 400*time.Millisecond {
			again(410 * time.Millisecond)
		}
	})
}

func (w *World) proofArrives(wd *warden, write policy.Write, took time.Duration) {
	if w.now < w.round.outage {
		w.after(w.round.outage-w.now+w.hop(), func() { w.proofArrives(wd, write, time.Hour) })
		return
	}
	before := w.store.seq
	rev, outcome := w.store.cas(&write, w.now)
	if w.store.seq != before {
		w.Stats.WardenProofs++
		w.change(wd.pid, &write, rev, machine.OpCertify)
	}
	if took > 400*time.Millisecond {
		return // the warden no longer waits for the answer
	}
	if outcome != policy.OutcomeOK || w.stores.happens(w.round.loseReply) {
		w.after(w.stores.between(10*time.Millisecond, 410*time.Millisecond), func() { w.tellWarden(wd, func() { w.certify(wd) }) })
		return
	}
	n := write.Record.Node
	w.announce(machine.Certified{Node: n.Node, Session: n.Session, Process: n.Process, Rev: rev})
	w.dismiss(wd)
}

// certsKept is how many proofs of death are kept, to be sent again later.
const certsKept = 16

// announce broadcasts a proof of death. Some nodes miss it, or get it late or twice.
func (w *World) announce(c machine.Certified) {
	if w.certs = append(w.certs, c); len(w.certs) > certsKept {
		w.certs = w.certs[1:]
	}
	w.spread(c)
}

func (w *World) spread(c machine.Certified) {
	for _, a := range w.nodes {
		for range 2 {
			if a.pid == 0 || w.net.happens(w.round.heartbeatLoss) {
				continue
			}
			d := time.Millisecond + w.net.upTo(w.round.heartbeatLate)
			w.tell(a, d, c)
			w.Stats.ProofMessages++
			if !w.net.happens(w.round.heartbeatTwice) {
				break
			}
		}
	}
}

// forge sends a forged proof of death, or replays an old one. The forgery uses only facts that anybody
// with the cookie may know.
func (w *World) forge() {
	c := w.faulty
	if len(w.certs) > 0 && c.happens(0.4) {
		w.spread(w.certs[c.IntN(len(w.certs))])
		return
	}
	a := w.nodes[c.IntN(len(w.nodes))]
	record := w.store.register(policy.NodeKey(a.name)).asOf(w.now)
	if record.Node == nil {
		return
	}
	cert := machine.Certified{Node: a.name, Session: record.Node.Session, Process: record.Node.Process, Rev: record.Rev + policy.Revision(c.IntN(3)) - 1}
	switch c.IntN(4) {
	case 0:
		cert.Session = policy.Session(w.id())
	case 1:
		cert.Process = policy.Nonce(w.id())
	case 2:
		cert.Rev = ^policy.Revision(0)
	}
	w.spread(cert)
}

// strikeWarden kills a warden, stops it for a while, closes its socket or cuts
// it off from the store.
func (w *World) strikeWarden(a *simNode, k faultKind) {
	wd := a.warden
	if wd == nil || a.pid == 0 || wd.stopped && k != faultWardenCut {
		return
	}
	switch k {
	case faultWardenDeath:
		w.dismiss(wd)
	case faultWardenPause:
		w.stopWarden(wd, w.faulty.scale(10*time.Millisecond, 3*w.Knobs.leaseMax()))
	case faultSocket:
		w.tellWarden(wd, func() { w.killAndCertify(wd) })
	case faultWardenCut:
		wd.cut = true
		w.healLater(func() { wd.cut = false })
	}
}

// stopWarden sends SIGSTOP to a warden. The node process gets no answer, kills the warden and starts
// another. If the node process can't do that, the kernel kills the warden at its deadline.
func (w *World) stopWarden(wd *warden, d time.Duration) {
	a := wd.node
	wd.stopped = true
	w.after(d, func() { w.resume(wd) })
	if last := wd.last; last != 0 {
		w.after(w.kernelTimer(a.host, last)-w.now, func() {
			if wd.stopped && wd.last == last {
				w.dismiss(wd)
			}
		})
	}
	var replace func()
	replace = func() {
		switch {
		case !wd.stopped || wd.over || a.pid != wd.pid:
		case a.frozen:
			w.after(a.lease.Renew, replace)
		default:
			w.dismiss(wd)
		}
	}
	w.after(a.lease.Renew+w.faulty.upTo(a.lease.Renew), replace)
}

// resume lets a stopped warden continue. It first reads the messages that have arrived.
func (w *World) resume(wd *warden) {
	if !wd.stopped || wd.over || wd.node.host.frozen {
		return
	}
	if now := wd.node.host.clock.read(w.now); wd.last != 0 && now >= wd.last {
		w.dismiss(wd) // the kernel's timer has already killed the warden
		return
	}
	wd.stopped = false
	inbox := wd.inbox
	wd.inbox = nil
	for _, f := range inbox {
		w.tellWarden(wd, f)
	}
	if at := wd.last; at != 0 {
		wd.alarmAt = 0
		w.setAlarm(wd, at.Add(-wd.node.lease.TTL-wd.node.lease.Late/2))
	}
}

// wardenOf returns the warden of a node process, or nil.
func (w *World) wardenOf(l checkers.PID) *warden {
	for _, wd := range w.wardens {
		if wd.pid == l {
			return wd
		}
	}
	return nil
}

// inherit tells the warden that its node process has ended. The warden notices because the socket
// closes.
func (w *World) inherit(a *simNode) {
	wd := a.warden
	a.warden, a.wardenUp, a.killDeadline, a.armed = nil, false, 0, 0
	if wd == nil {
		return
	}
	w.after(w.apps.upTo(2*time.Millisecond), func() { w.tellWarden(wd, func() { w.killAndCertify(wd) }) })
}

// abandon marks an instance that neither the kernel nor a warden will kill. Two instances may then run
// at once, which is a documented exception. No proof of death is allowed until the instance has ended.
func (w *World) abandon(r *run) {
	if r.abandoned || !r.hasChildren {
		return
	}
	r.abandoned = true
	w.Stats.Abandoned++
	w.check.Excuse(r.pid, r.run)
	if w.trace.on {
		w.trace.line(w, r.node.name, "ABANDONED", "pid %d run %d", r.pid, r.run)
	}
	if !w.round.faults {
		w.after(w.apps.upTo(time.Second), w.endAbandoned)
	}
}

// endAbandoned kills abandoned instances when the faults end. In production an operator or the
// supervisor's cgroup kills them.
func (w *World) endAbandoned() {
	for _, r := range w.allRuns() {
		if r.abandoned || r.orphan && w.wardenOf(r.pid) == nil {
			w.killGroup(r)
		}
	}
}
