package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/sim/checkers"
)

// simNode is one node: its data directory, its links to the others, and its process if one runs.
type simNode struct {
	index int
	name  node.Name
	host  *host
	lease policy.Lease

	pid    checkers.PID // 0 while the node is down
	m      *machine.Machine
	runs   []*run // app processes of this node process
	isTwin bool   // see strikeTwin
	held   bool   // the node must stay down
	old    bool   // this node process runs the older version
	left   int    // app processes that still exist, including those of earlier node processes

	adopted   *policy.SpecRecord // the latest specification that this node process is known to use
	forgotten bool               // the store may have lost the record that says that this node runs a local app

	eligible map[policy.App]eligibility
	differs  map[policy.App]bool   // as its machine has been told
	unclean  map[policy.App]string // the errors of failed cleanups, as stored on the node's disk

	knowledge // only with Knobs.Copies

	looks      map[policy.App]stateLook // these two only with Knobs.Stranded
	claimed    map[policy.App]policy.Epoch
	downUntil  Time // see keepDown
	copyFault  copyFault
	failingApp policy.App // see oneMemberFails

	tickAt  Time // time of the next tick; 0 if none is scheduled
	tickGen uint64

	warden       *warden         // the warden of this node process
	wardenUp     bool            // the warden knows all process groups
	killDeadline machine.Instant // when the kernel kills this process, unless the process moves the deadline; 0: never
	armed        machine.Instant // the last deadline that the node sent to its warden

	disk      machine.Memory
	disks     int // how often the node has lost its disk
	writing   *diskWrite
	view      view
	heartbeat machine.Heartbeat  // the latest full heartbeat
	renewal   machine.RequestID  // the latest write, if it was a renewal; for traces
	told      []bool             // by app: this node got a start command since the faults ended
	stops     map[policy.App]int // number of stop commands that this process got and has not abandoned

	frozen   bool // the node process executes nothing
	paused   bool // only the node process is stopped; its apps still run
	frozenAt machine.Instant
	backlog  []event
	inbox    []machine.Input // inputs for the next iteration of the node's loop

	cut              []bool // cut[i] means that messages from this node do not reach node i
	storeTo, storeBy bool   // requests do not reach the store; answers do not come back
	storeAlt         bool   // the second server is unreachable too
}

type diskWrite struct {
	req machine.RequestID
	mem machine.Memory
}

func (a *simNode) renews(r machine.RequestID) bool { return r == a.renewal }

// boot starts the node process, as soon as clearLeftovers allows it.
func (w *World) boot(a *simNode) {
	if a.pid != 0 || a.held || w.round.faults && w.now < a.downUntil {
		return
	}
	if a.host.frozen || !w.clearLeftovers(a) {
		w.after(50*time.Millisecond, func() { w.boot(a) })
		return
	}
	w.Stats.Boots++
	if a.old = w.Knobs.Mixed && w.round.faults && w.versions.happens(0.5); a.old {
		w.Stats.Old++
	}
	nonce := policy.Nonce(w.id())
	w.processes = append(w.processes, process{host: a.host, nonce: nonce})
	a.pid = checkers.PID(len(w.processes) - 1)
	w.pidOf[nonce] = a.pid
	a.tickAt, a.writing, a.heartbeat, a.view = 0, nil, machine.Heartbeat{}, view{}
	a.stops, a.adopted = map[policy.App]int{}, nil
	a.told = make([]bool, len(w.Knobs.Specs))
	w.check.Booted(a.pid, a.name, nonce, a.lease, w.Knobs.Sync, a.disk.Longest)
	if w.trace.on {
		w.trace.line(w, a.name, "BOOT", "process %s pid %d boot %d old %t memory %+v", nonce, a.pid, a.host.boots, a.old, a.disk)
	}
	a.m = machine.New(w.config(a, nonce), a.host.clock.read(w.now))
	w.arm(a)
	w.snapshotSoon(a)
	w.auditLater(a)
	w.checkEligibility(a)
	w.compareSettings(a)
	a.looks = map[policy.App]stateLook{}
	a.claimed = map[policy.App]policy.Epoch{}
	w.watchData(a)
	w.startWarden(a, w.faulty.between(5*time.Millisecond, 300*time.Millisecond))
}

// clearLeftovers kills the apps that the node's previous process left behind, and reports whether the
// node may start. If Knobs.Proofs is set, nodes can check each other's processes, so only local apps
// must be killed first.
func (w *World) clearLeftovers(a *simNode) bool {
	local := func(r *run) bool { return r.node == a && r.local() }
	if a.left == 0 || w.Knobs.Proofs && !slices.ContainsFunc(w.allRuns(), local) {
		return true
	}
	for _, r := range w.allRuns() {
		if r.node == a {
			w.killGroup(r)
		}
	}
	return false
}

func (w *World) config(a *simNode, nonce policy.Nonce) machine.Config {
	files := w.files(w.round.faults && w.versions.happens(oldFilesChance))
	return machine.Config{
		Self: a.name, Process: nonce, Clock: clockName(w, a), Host: a.host.id, PID: int(a.pid), Started: uint64(a.pid), UID: 1,
		Lease: a.lease, Apps: w.appConfigs(a, files), Sync: w.Knobs.Sync, Cluster: "sim", Specification: files,
		FirstBoot: w.Knobs.Nodes, Memory: a.disk, Version: "sim",
		Disk: a.diskID(), Lock: w.lockOf(a), Voters: w.Knobs.Nodes[:w.Knobs.Voters],
		Calm:  a.lease.TTL, // so short that the checkers' time limits include it
		NewID: w.id, MovesAtOnce: 1,
		Wall: func() policy.Time {
			return policy.Time((w.now + a.host.date + a.host.service.gain(w.now)).Milliseconds())
		},
	}
}

// lockOf gives a node the proof of a Go program in a container. Without Knobs.Proofs, a node boots only when its
// former apps are gone, as those of such a program are.
func (w *World) lockOf(a *simNode) policy.Lock {
	if w.Knobs.Proofs || a.lease.Cleanup > 0 || a.index == 1 {
		return ""
	}
	return policy.Lock(fmt.Sprintf("%s %s", clockName(w, a), a.diskID()))
}

// oldFilesChance is the probability that a node boots with the initial config files during a fault
// period.
const oldFilesChance = 0.3

// files returns the specification in a node's files: the current one, or the initial one if old is
// set.
func (w *World) files(old bool) *policy.SpecRecord {
	rec := w.store.register(policy.ConfigKey()).asOf(w.now).Config
	files := &policy.SpecRecord{Digest: "first"}
	for _, s := range w.Knobs.Specs {
		if rec != nil && !old {
			files.Digest, s = rec.Digest, new(*policy.FindSpec(rec.Specs, s.App))
			s.Changes = 0
		}
		files.Specs = policy.PutSpec(files.Specs, *s)
	}
	distributed := rec != nil && !old && policy.FindSpec(rec.Specs, switcher) != nil
	if w.Knobs.ByFiles {
		if w.round.faults {
			distributed = w.newFiles && !old
		}
		files.Digest = fmt.Sprint("files-", distributed)
	}
	if distributed {
		files.Specs = policy.PutSpec(files.Specs, *w.switcherSpec())
	}
	return files
}

func (w *World) appConfigs(a *simNode, files *policy.SpecRecord) []machine.AppConfig {
	var cs []machine.AppConfig
	for i, s := range w.Knobs.Specs {
		s = files.Spec(s.App)
		k := &w.Knobs.Apps[i]
		cs = append(cs, machine.AppConfig{
			App: s.App, Spec: s, Defined: !w.Knobs.lacks(a.name, i), Type: k.Type, Restart: k.Restart, Start: !a.isTwin && w.Knobs.AutoStart[a.index][i],
			CrashLoopGiven: k.CrashLoopGiven,
			StartLimit:     k.startLimit(),
			After:          w.Knobs.after(i),
			Needs:          w.Knobs.needsOf(s.App),
			Freeze:         policy.Freeze{Limit: k.Freeze},
		})
	}
	if w.Knobs.Local {
		cs = append(cs, machine.AppConfig{
			App: switcher, Spec: files.Spec(switcher), Defined: true, Type: switcherKnobs.Type, Restart: switcherKnobs.Restart, Start: w.work.happens(0.5),
		})
	}
	for i := range cs {
		cs[i].CleanupError, cs[i].CleanupBlocks = a.unclean[cs[i].App], w.Knobs.Blocks
		if w.Knobs.Eligible && cs[i].App != switcher {
			cs[i].EligibleRetries, cs[i].HasAddresses, cs[i].HasData = 3, true, w.Knobs.Data
		}
		if w.datasets[cs[i].App] != nil {
			cs[i].HasData = true
		}
	}
	return cs
}

// arm schedules the next tick. It replaces a tick that is scheduled too late. A tick that comes too
// early only calls arm again.
func (w *World) arm(a *simNode) {
	due := max(a.host.clock.when(a.m.Wake()), w.now)
	if a.tickAt != 0 && a.tickAt <= due {
		return
	}
	a.tickAt = due + w.lateness()
	a.tickGen++
	w.schedule(event{at: a.tickAt, kind: kindTick, node: a.index, pid: a.pid, a: a.tickGen})
}

// lateness is how late a timer fires: usually about a millisecond, at most what the lease allows.
func (w *World) lateness() time.Duration {
	const late = 100 * time.Millisecond * (million - 2*DriftPPM) / million
	if w.round.late > 0 && w.clocks.happens(w.round.late) {
		return w.clocks.upTo(late)
	}
	return time.Duration(w.clocks.Uint64() & (1<<20 - 1)) // about a millisecond
}

func (w *World) tick(a *simNode, gen uint64) {
	if gen != a.tickGen {
		return
	}
	a.tickAt = 0
	if a.m.Wake() > a.host.clock.read(w.now) {
		w.arm(a)
		return
	}
	w.step(a, machine.Tick{})
}

// crash kills the node process. The kernel then kills the first process of each app.
func (w *World) crash(a *simNode) {
	if a.pid == 0 {
		return
	}
	w.Stats.Crashes++
	w.end(a)
	w.lostContact(a, 0.7)
}

// end cleans up after a node process that has ended for any reason.
func (w *World) end(a *simNode) {
	if w.trace.on {
		w.trace.line(w, a.name, "END", "pid %d", a.pid)
	}
	if d := a.writing; d != nil && w.faulty.happens(0.5) {
		a.disk = d.mem
	}
	w.check.Died(a.pid)
	w.processes[a.pid].over, w.processes[a.pid].overAt = true, w.now
	for _, r := range slices.Clone(a.runs) {
		w.orphaned(r)
	}
	w.inherit(a)
	a.pid, a.m, a.runs, a.frozen, a.paused, a.backlog, a.inbox = 0, nil, nil, false, false, nil, nil
}

// exited performs the action machine.ExitNode. The supervisor then restarts the node.
func (w *World) exited(a *simNode, x machine.ExitNode) {
	w.Stats.Exits++
	a.held = a.held || a.isTwin
	if wd := a.warden; wd != nil && len(a.runs) == 0 && !wd.stopped {
		a.warden = nil // on a clean exit, the node dismisses its warden
		w.dismiss(wd)
	}
	w.end(a)
	w.lostContact(a, 0.9)
	d := 500 * time.Millisecond
	if w.round.faults {
		d = w.faulty.scale(500*time.Millisecond, time.Minute)
	}
	w.after(d, func() { w.boot(a) })
}

// reboot restarts a whole host, with a new boot ID.
func (w *World) reboot(h *host) {
	for _, a := range w.nodes {
		if a.host == h && a.pid != 0 {
			w.crash(a)
		}
	}
	for _, wd := range slices.Clone(w.wardens) {
		if wd.node.host == h {
			w.dismiss(wd)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(w.runs)) {
		if r := w.runs[id]; r.node.host == h {
			w.runGone(r)
		}
	}
	w.rebootClock(h, slices.Index(w.hosts, h))
	h.frozenAt = h.counted(w.now) // if the host is still paused, measure the pause with the new clock
}

// freeze stops everything on a host: nodes, wardens and apps.
func (w *World) freeze(h *host) {
	if h.frozen {
		return
	}
	h.frozen, h.frozenAt = true, h.counted(w.now)
	for _, wd := range w.wardens {
		if wd.node.host == h {
			wd.stopped = true
		}
	}
	for _, r := range w.allRuns() {
		if r.node.host == h {
			w.check.Froze(r.pid)
		}
	}
	for _, a := range w.nodes {
		if a.host != h || a.pid == 0 {
			continue
		}
		w.Stats.Freezes++
		if w.trace.on {
			w.trace.line(w, a.name, "FREEZE", "")
		}
		a.frozen, a.paused, a.frozenAt = true, false, h.frozenAt // a node that was already suspended resumes together with its host
		w.stands(a, true)
		w.check.Froze(a.pid)
	}
}

// thaw resumes a frozen host. First the kernel's timers kill every process whose deadline has passed.
// Then the node processes get the events that arrived in the meantime.
func (w *World) thaw(h *host) {
	if !h.frozen {
		return
	}
	if h.asleep {
		d := h.counted(w.now).Sub(h.frozenAt)
		h.clock.offset, h.slept, h.woke = h.clock.offset-d, h.slept+d, w.now
	}
	now := h.clock.read(w.now)
	asleep := func(a *simNode) bool { return a.host == h && a.frozen }
	for _, wd := range slices.Clone(w.wardens) {
		if wd.node.host == h && wd.last != 0 && now >= wd.last {
			w.dismiss(wd)
		}
	}
	for _, a := range w.nodes {
		if asleep(a) && a.killDeadline != 0 && now >= a.killDeadline {
			w.ended(a)
		}
	}
	after := h.after
	h.after = nil
	for _, f := range after {
		f()
	}
	h.frozen = false
	if h.asleep || w.drowsy(h) {
		h.asleep = false
		w.slept(h)
	}
	for _, a := range w.nodes {
		if asleep(a) {
			w.check.Thawed(a.pid)
		}
	}
	w.check.ThawedRest(func(l checkers.PID) bool { return w.processes[l].host == h && w.processes[l].over })
	for _, a := range w.nodes {
		if asleep(a) {
			w.wake(a)
		}
	}
	for _, wd := range slices.Clone(w.wardens) {
		if wd.node.host == h {
			w.resume(wd)
		}
	}
}

// slept checks a host after a pause of the whole machine. An app whose lease has run out may run
// only as long as its node needs to read the time of day and to kill it.
func (w *World) slept(h *host) {
	const grace = 20 * time.Millisecond // time for the node process to learn that its app is gone
	w.check.Slept(func(l checkers.PID) bool { return w.processes[l].host == h })
	for _, r := range w.allRuns() {
		if r.node.host != h || r.local() || !w.check.Overdue(r.pid, r.session) {
			continue
		}
		most, woke, icings := r.node.lease.Late+r.node.lease.Kill+r.node.lease.Cleanup+grace, h.woke, r.icings
		if r.ice != notOnIce {
			continue
		}
		w.after(most, func() {
			if !r.gone && r.icings == icings && !r.orphan && !h.frozen && h.woke == woke {
				w.check.Fail("sleep", "%s: run %d of session %s still runs %v after its host slept", r.node.name, r.run, r.session, most)
			}
		})
	}
	w.looks(h)
}

// looks lets the nodes of a host read their clocks. Real nodes do so every tenth of a second.
func (w *World) looks(h *host) {
	for _, a := range w.nodes {
		if a.host == h && a.pid != 0 {
			w.tell(a, w.lateness(), machine.Tick{})
		}
	}
}

// ended fires the kernel's timer for a frozen node process. The kernel kills that process and the
// first process of each of its apps.
func (w *World) ended(a *simNode) {
	runs := slices.Clone(a.runs)
	w.killNode(a, a.pid)
	for _, r := range runs {
		if !r.gone && (r.killed || !r.hasChildren) {
			w.runGone(r)
		}
	}
}

func (w *World) wake(a *simNode) {
	if w.trace.on {
		w.trace.line(w, a.name, "THAW", "")
	}
	w.stands(a, false)
	a.frozen, a.paused = false, false
	backlog := a.backlog
	a.backlog = nil
	for i := range backlog {
		if e := &backlog[i]; e.pid == a.pid && a.pid != 0 {
			w.happen(a, e)
		}
	}
}

// remember writes the node's state file. The write takes time and may fail.
func (w *World) remember(a *simNode, act machine.Remember) {
	d := &diskWrite{req: act.Req, mem: act.Memory}
	a.writing = d
	w.schedule(event{at: w.now + w.faulty.upTo(w.round.diskMax), kind: kindDisk, node: a.index, pid: a.pid, what: d})
}

func (w *World) diskDone(a *simNode, d *diskWrite) {
	ok := !w.faulty.happens(w.round.diskFail) && (a.name != w.Knobs.BadDisk || w.now < w.Knobs.BadFrom)
	if ok {
		a.disk = d.mem
	}
	if a.writing == d {
		a.writing = nil
	}
	w.step(a, machine.Remembered{Req: d.req, OK: ok})
}

// checkTakeover checks that no owner is asked to stop its app for a node whose disk may be broken.
func (w *World) checkTakeover(a *simNode, act machine.Write) {
	if act.Op != machine.OpAsk || act.Write.Record.App.Next.Command {
		return
	}
	rec := act.Write.Record.App
	if !slices.ContainsFunc(a.disk.Apps, func(m machine.AppMemory) bool { return m.App == rec.App && m.Allotted > rec.High }) {
		w.check.Fail("I6", "%s asks for %s without the next epoch on its disk", a.name, rec.App)
	}
}

// prove checks whether another node process on the same host and its apps are gone.
func (w *World) prove(a *simNode, rec policy.SessionRecord) {
	asked := a.pid
	w.after(w.faulty.upTo(20*time.Millisecond), func() {
		if a.pid != asked {
			return
		}
		w.tell(a, 0, machine.Proved{Node: rec.Node, Process: rec.Process, Gone: w.processesGone(a, rec)})
	})
}

// processesGone simulates package manager/local/samehost. It reports true only if the node process and all
// its app processes are gone. If the node process is dead, processesGone kills the app processes, unless
// the warden still has time to kill them.
func (w *World) processesGone(a *simNode, rec policy.SessionRecord) (gone bool) {
	id := w.pidOf[rec.Process]
	l := &w.processes[id]
	if rec.Host != a.host.id || rec.Host == (policy.Host{}) || !l.over {
		return false
	}
	wd := w.wardenOf(id)
	if wd != nil && w.now-l.overAt <= a.lease.Renew {
		return false
	}
	if wd != nil && wd.stopped {
		w.dismiss(wd)
	}
	if l.runs == 0 {
		return true
	}
	w.Stats.Leftovers++
	for _, r := range w.allRuns() {
		if r.pid == id {
			w.killGroup(r)
		}
	}
	return false
}
