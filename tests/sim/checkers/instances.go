package checkers

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// app is what the checker knows about one app.
type app struct {
	name     policy.App
	record   policy.AppRecord
	exists   bool
	allotted map[policy.Epoch]policy.Nonce
	started  policy.Epoch                  // the highest epoch of any start
	ranOn    map[node.Name]policy.Epoch    // the highest epoch of any start on a node; the node keeps it on disk
	ever     map[policy.Epoch]policy.Nonce // the process that got each epoch; survives the loss of the bucket
	highest  policy.Epoch                  // the highest epoch in any record, kept when the bucket is lost
	broken   string                        // why the app may have had two owners at once; empty if it never had
	forged   bool                          // somebody has written an impossible epoch into the record
}

// right is a claim that a node has sent.
type right struct {
	app     policy.App
	req     machine.RequestID // the request that made the claim
	session policy.Session
	epoch   policy.Epoch
	nonce   policy.Nonce
	known   bool // the node knows that the store applied the claim
	latest  bool // the node has sent no later claim
	started bool
	givenUp bool
	lost    bool            // a rollback of the store has lost this claim
	until   machine.Instant // the time by which the node must notice that the claim is lost
	bucket  int             // how many buckets were lost before the claim
	bygone  bool            // the claim was in a bucket that was lost
}

// rightsMax is how many claims of one node are remembered, per app. Only delayed messages can refer to
// older claims.
const rightsMax = 32

// instance is one app process from the order to start it until it is gone.
type instance struct {
	pid     PID
	node    node.Name
	run     machine.InstanceID
	app     policy.App
	session policy.Session
	epoch   policy.Epoch
	restart bool
	up      bool // the instance has finished starting
	frozen  bool // the instance exists, but executes nothing
	shaken  bool // a rollback of the store has lost the instance's claim or lease
	until   machine.Instant
	excused bool // no process is left that could kill the instance in time (a documented exception)
	bucket  int  // how many buckets were lost before the instance's claim
	bygone  bool // the instance's claim was in a bucket that was lost
	unknown bool // its lease was in a lost bucket and was longer than another node could know

	onIce     bool   // see Iced
	successor string // an instance that has started since
}

// unknowable reports whether the node of the instance `in` could not know the lease of the instance
// `o`. After the loss of a bucket, a node waits for the longest lease that it knows. A node that
// started after the loss has read no lease in the old bucket. So `o` may run until its own deadline.
func (c *Checker) unknowable(o, in *instance) bool {
	of, by := &c.processes[o.pid], &c.processes[in.pid]
	return o.app == in.app && o.bucket < by.bucket && of.lease.TTL > by.longest
}

func (in *instance) name() string {
	return fmt.Sprintf("%s@%s run %d epoch %d", in.app, in.node, in.run, in.epoch)
}

// claimSent updates a node's list of claims when the node sends a write.
func (c *Checker) claimSent(l PID, op machine.Op, req machine.RequestID, w *policy.Write) {
	a, rec := &c.processes[l], w.Record.App
	switch op {
	case machine.OpClaim, machine.OpRecreate:
		c.claims(a, rec.App, req, rec.Owner)
	case machine.OpReassert:
		going := slices.ContainsFunc(a.rights, func(r right) bool { return r.app == rec.App && r.latest && r.started && !r.givenUp })
		if r := c.claims(a, rec.App, req, rec.Owner); r != nil {
			r.started = going // the running app continues under the new claim; its next start is a restart in place
		}
	case machine.OpRelease, machine.OpClearNext:
		for i := range a.rights {
			if r := &a.rights[i]; r.app == rec.App && r.latest {
				r.givenUp = true
			}
		}
	}
}

// claims records a claim that a node has sent and returns the new entry, or nil for a repeated claim.
func (c *Checker) claims(a *process, app policy.App, req machine.RequestID, s policy.Slot) *right {
	for i := range a.rights {
		r := &a.rights[i]
		if r.app == app && r.epoch == s.Epoch && r.nonce == s.Nonce {
			return nil // the same claim, sent again
		}
	}
	if len(a.rights) >= rightsMax*(1+len(c.apps)) {
		a.rights = slices.Delete(a.rights, 0, 1)
	}
	for i := range a.rights {
		if a.rights[i].app == app {
			a.rights[i].latest = false
		}
	}
	a.rights = append(a.rights, right{bucket: c.buckets, app: app, req: req, session: s.Session, epoch: s.Epoch, nonce: s.Nonce, latest: true})
	return &a.rights[len(a.rights)-1]
}

func (c *Checker) learnRight(l PID, rec *policy.AppRecord) {
	a := &c.processes[l]
	for i := range a.rights {
		r := &a.rights[i]
		if r.app != rec.App || r.known {
			continue
		}
		if s := rec.Owner; s.Session == r.session && s.Epoch == r.epoch && s.Nonce == r.nonce {
			r.known = true
		}
	}
}

// confirmRight handles an acknowledged write that is not a claim. The claim in this record is still
// valid. Claims that were sent earlier, and refused or never answered, become invalid.
func (c *Checker) confirmRight(l PID, op machine.Op, req machine.RequestID, rec *policy.AppRecord) {
	switch op {
	case machine.OpClaim, machine.OpReassert, machine.OpRecreate:
		return
	}
	a := &c.processes[l]
	newer := func(r right) bool { return r.app == rec.App && r.req > req }
	confirmed := slices.IndexFunc(a.rights, func(r right) bool {
		return r.app == rec.App && r.session == rec.Owner.Session && r.nonce == rec.Owner.Nonce
	})
	if confirmed < 0 || slices.ContainsFunc(a.rights, newer) {
		return
	}
	for i := range a.rights {
		if a.rights[i].app == rec.App {
			a.rights[i].latest = i == confirmed
		}
	}
}

// Starting records that a node has ordered an instance to start. It reports whether this is a restart in
// place.
func (c *Checker) Starting(l PID, run machine.InstanceID, name policy.App, s policy.Session, e policy.Epoch) (restart bool) {
	a := &c.processes[l]
	in := instance{pid: l, node: a.node, run: run, app: name, session: s, epoch: e}
	c.checkBarrier(a, &in)
	c.checkRight(a, &in)
	c.checkEpoch(c.apps[name], &in)
	c.checkTogether(&in)
	c.instances = append(c.instances, in)
	return in.restart
}

// Up records that an instance has finished starting.
func (c *Checker) Up(l PID, run machine.InstanceID) {
	if i := c.find(l, run); i >= 0 {
		c.instances[i].up = true
	}
}

func (c *Checker) find(l PID, run machine.InstanceID) int {
	return slices.IndexFunc(c.instances, func(in instance) bool { return in.pid == l && in.run == run })
}

// checkBarrier checks that no instance starts before its node has passed the barrier.
func (c *Checker) checkBarrier(a *process, in *instance) {
	b := &a.barrier
	if !b.Defined {
		return
	}
	missing := func(names []node.Name) bool {
		return slices.ContainsFunc(names, func(n node.Name) bool { return n != a.node && !slices.Contains(a.heard, n) })
	}
	early := b.Timeout == policy.Infinite || c.clock(in.pid) < a.born.Add(time.Duration(b.Timeout))
	if missing(b.Mandatory) || early && missing(b.Optional) {
		c.Fail("I7", "%s started before its barrier", in.name())
	}
}

// checkRight checks that an instance starts in a valid session, under its node's latest confirmed
// claim.
func (c *Checker) checkRight(a *process, in *instance) {
	if c.Overdue(in.pid, in.session) {
		c.Fail("I2", "%s started in session %s that is not valid", in.name(), in.session)
	}
	i := slices.IndexFunc(a.rights, func(r right) bool {
		return r.app == in.app && r.session == in.session && r.epoch == in.epoch
	})
	if i < 0 {
		c.Fail("I2", "%s started without a claim in session %s", in.name(), in.session)
		return
	}
	r := &a.rights[i]
	switch {
	case !r.known:
		c.Fail("I2", "%s started although its claim is not known to be applied", in.name())
	case !r.latest:
		c.Fail("I2", "%s started under an old claim", in.name())
	case r.givenUp:
		c.Fail("I2", "%s started under a claim that was given up", in.name())
	}
	in.restart, in.bucket, in.bygone = r.started, r.bucket, r.bygone
	if r.lost {
		in.shaken, in.until = true, r.until
	} else if s := c.sessions[in.session]; s != nil && s.shaken {
		in.shaken, in.until = true, s.until
	}
	r.started = true
}

// checkEpoch checks that each start has a higher epoch than the last, except a restart in place.
func (c *Checker) checkEpoch(a *app, in *instance) {
	if in.restart {
		return
	}
	if e := a.ranOn[in.node]; in.epoch <= e {
		c.Fail("I3", "%s started, and its node has started it with epoch %d", in.name(), e)
	}
	a.ranOn[in.node] = in.epoch
	if e := c.processes[in.pid].read[in.app]; in.epoch < e.high {
		c.Fail("I3", "%s started, and its node has read of epoch %d", in.name(), e.high)
	}
	if in.shaken || in.bygone {
		return // the instance's epoch comes from an earlier state of the store and can't be compared
	}
	if in.epoch <= a.started {
		c.Fail("I3", "%s started after epoch %d", in.name(), a.started)
	}
	a.started = max(a.started, in.epoch)
}

// checkTogether checks that at most one instance of the app executes.
func (c *Checker) checkTogether(in *instance) {
	for i := range c.instances {
		o := &c.instances[i]
		if c.unknowable(o, in) {
			o.unknown = true
			c.apps[in.app].breaks("the bucket was lost, and with it how long a lease is")
		}
		if o.app == in.app && !o.unknown && !in.shaken {
			o.successor = in.name()
		}
		if o.app != in.app || o.stands() || o.excused || o.unknown || c.tolerated(o) || in.shaken {
			continue
		}
		c.Fail("I1", "%s started beside %s", in.name(), o.name())
	}
}

// Gone records that all processes of an instance are gone. If the instance was frozen and never executed
// again, the time given is when it froze.
func (c *Checker) Gone(l PID, run machine.InstanceID, at machine.Instant) {
	i := c.find(l, run)
	if i < 0 {
		return
	}
	c.checkFence(&c.instances[i], at)
	c.instances = slices.Delete(c.instances, i, i+1)
}

// checkFence checks that an instance does not outlive the deadline of its lease.
func (c *Checker) checkFence(in *instance, at machine.Instant) {
	deadline, ok := c.Deadline(in.session)
	lease := &c.processes[in.pid].lease
	if limit := deadline.Add(lease.Kill + lease.Late + lease.Cleanup); !in.excused && !in.onIce && (!ok || at > limit) {
		c.Fail("I4", "%s was alive %v after its fence", in.name(), at.Sub(deadline))
	}
}

// Sweep checks that no executing instance has outlived the deadline of its lease.
func (c *Checker) Sweep() {
	for i := range c.instances {
		if in := &c.instances[i]; !in.frozen {
			c.checkFence(in, c.clock(in.pid))
		}
	}
}

// Froze records that the instances of a node process stopped executing.
func (c *Checker) Froze(l PID) {
	for i := range c.instances {
		if c.instances[i].pid == l {
			c.instances[i].frozen = true
		}
	}
}

// Wiped records that a node has lost its disk.
func (c *Checker) Wiped(n node.Name) {
	for _, a := range c.apps {
		delete(a.ranOn, n)
	}
}

// tolerated reports whether an instance may still run although the store has lost its claim. Its
// node must notice by in.until.
func (c *Checker) tolerated(in *instance) bool {
	if in.shaken && c.tooLate(in.session, in.until) {
		c.Fail("rule 9", "%s runs although the store was set back behind it, %v after it should have been noticed", in.name(), c.clock(in.pid).Sub(in.until))
	}
	return in.shaken
}

// SetBack records a rollback of the store. It takes the records that the store contains afterwards.
func (c *Checker) SetBack(records []policy.Record) {
	c.wasSetBack = true
	was := c.nodes
	c.nodes = map[node.Name]policy.SessionRecord{}
	for _, a := range c.apps {
		a.record, a.exists = policy.AppRecord{}, false
	}
	c.restore(records)
	for _, record := range records {
		switch {
		case record.Node != nil:
			c.nodes[record.Node.Node] = *record.Node
		case record.App != nil:
			a := c.apps[record.App.App]
			a.record, a.exists = *record.App, true
		}
	}
	for _, a := range c.apps {
		a.started = min(a.started, a.record.High) // higher epochs may be used again
		c.forgetSuccessors(a)
		for e := range a.allotted {
			if e > a.record.High {
				delete(a.allotted, e)
			}
		}
	}
	for id, s := range c.sessions {
		l := &c.processes[s.pid]
		if l.over || s.shaken {
			continue
		}
		if now := c.nodes[l.node]; now.Session != id || now.Seq != was[l.node].Seq || now.State != was[l.node].State {
			s.shaken, s.until = true, c.noticed(s.pid)
		}
	}
	for i := range c.processes {
		for j := range c.processes[i].rights {
			if r := &c.processes[i].rights[j]; !r.lost && !c.apps[r.app].holds(r.session, r.epoch) {
				r.lost, r.until = true, c.noticed(PID(i))
			}
		}
	}
	for i := range c.instances {
		in := &c.instances[i]
		if s := c.sessions[in.session]; s != nil && (s.shaken || !c.apps[in.app].holds(in.session, in.epoch)) {
			c.unsettle(in)
		}
	}
}

// restore replaces the checker's records after the store was rolled back. Any node may know these old
// values.
func (c *Checker) restore(records []policy.Record) {
	var seq policy.Revision
	now := map[policy.Key]*held{}
	for _, record := range records {
		if record.Absent() {
			continue
		}
		seq = max(seq, record.Rev)
		if h := c.records[record.Key]; h != nil && h.record.Rev == record.Rev {
			now[record.Key] = h
		} else {
			now[record.Key] = &held{record: record, told: map[PID]bool{}, common: true}
		}
	}
	c.records = now
	c.given(seq)
}

// unsettle marks an instance whose claim or session the store has lost.
func (c *Checker) unsettle(in *instance) {
	if !in.shaken {
		in.shaken, in.until = true, c.noticed(in.pid)
	}
	c.apps[in.app].breaks("the store was set back behind an instance")
}

// noticed returns the time by which a node process must notice that the store has lost its session or a
// claim. In the worst case the node renews its lease once more, and that lease then expires.
func (c *Checker) noticed(l PID) machine.Instant {
	return c.clock(l).Add(c.processes[l].timeToNotice())
}

func (a *process) timeToNotice() time.Duration {
	return 2*a.lease.Fence() + a.lease.Late + a.lease.Kill + a.lease.Cleanup
}

// tooLate reports whether a session had to notice a rollback by now. It can't while it lives on pulses.
func (c *Checker) tooLate(id policy.Session, until machine.Instant) bool {
	s := c.sessions[id]
	c.countPulses(id, s)
	return c.clock(s.pid) > until && (s.pulsed == 0 || c.clock(s.pid) > s.pulsed.Add(c.processes[s.pid].timeToNotice()))
}

// shake marks a session that the store has lost. Its node can't know that yet.
func (c *Checker) shake(id policy.Session) {
	s := c.sessions[id]
	if s == nil {
		return
	}
	if !s.shaken {
		s.shaken, s.until = true, c.noticed(s.pid)
	}
	for i := range c.instances {
		if in := &c.instances[i]; in.session == id {
			c.unsettle(in)
		}
	}
}

// renewed records that a session that the store had lost was written again. The session's instances are
// checked normally again if their claims are in the store too.
func (c *Checker) renewed(id policy.Session) {
	s := c.sessions[id]
	if s == nil || !s.shaken {
		return
	}
	s.shaken = false
	for i := range c.instances {
		if in := &c.instances[i]; in.session == id && c.apps[in.app].holds(id, in.epoch) {
			in.shaken = false
		}
	}
}

func (a *app) holds(s policy.Session, e policy.Epoch) bool { return holds(&a.record, s, e) }

func holds(rec *policy.AppRecord, s policy.Session, e policy.Epoch) bool {
	return rec.Owner.Session == s && rec.Owner.Epoch == e
}

// restored clears a claim's lost flag when the store applies the claim.
func (c *Checker) restored(now *policy.AppRecord) {
	s := c.sessions[now.Owner.Session]
	if s == nil {
		return
	}
	rights := c.processes[s.pid].rights
	for i := range rights {
		if r := &rights[i]; r.lost && r.app == now.App && r.nonce == now.Owner.Nonce {
			r.lost = false
		}
	}
}

// Slept records that a host resumes after a pause that also stopped its clocks. Instances there whose
// lease has run out are excused: their nodes need a moment to notice.
func (c *Checker) Slept(on func(PID) bool) {
	for i := range c.instances {
		in := &c.instances[i]
		if on(in.pid) && !in.onIce && c.Overdue(in.pid, in.session) {
			in.excused = true
			c.apps[in.app].breaks("the host of an instance was paused")
		}
	}
}

// Overdue reports whether the deadline of a session's lease has passed.
func (c *Checker) Overdue(l PID, id policy.Session) bool {
	at, ok := c.Deadline(id)
	return !ok || c.clock(l) >= at
}

// Excuse records that no process is left that could kill an instance in time. Another node may then run
// a second instance. A proof of death is still forbidden until the first instance has ended.
func (c *Checker) Excuse(l PID, run machine.InstanceID) {
	if i := c.find(l, run); i >= 0 {
		c.instances[i].excused = true
		c.apps[c.instances[i].app].breaks("nobody is left who would end an instance")
	}
}

// ThawedRest records that orphaned app processes on a host execute again.
func (c *Checker) ThawedRest(on func(PID) bool) {
	for i := range c.instances {
		if in := &c.instances[i]; in.frozen && on(in.pid) {
			in.frozen = false
		}
	}
}

// Thawed records that the instances of a node process execute again.
func (c *Checker) Thawed(l PID) {
	for i := range c.instances {
		in := &c.instances[i]
		if in.pid != l {
			continue
		}
		if in.frozen = false; !in.onIce {
			c.checkWaking(in)
		}
	}
}

func (c *Checker) checkWaking(in *instance) {
	for j := range c.instances {
		o := &c.instances[j]
		if o != in && o.app == in.app && !o.stands() && !in.excused && !o.excused && !in.unknown && !o.unknown && !c.tolerated(in) && !c.tolerated(o) {
			c.Fail("I1", "%s woke up beside %s", in.name(), o.name())
		}
	}
}

// appApplied checks that no epoch is given to two claims. It also checks that no claim is released or
// replaced while its instance executes. A stray write (see Checker.stray) may replace a claim; the old
// owner then kills its instance.
func (c *Checker) appApplied(now *policy.AppRecord, stray bool) {
	a := c.apps[now.App]
	was := a.record
	a.record, a.exists = *now, true
	a.follow(now)
	c.restored(now)
	if stray {
		c.strayed(a, &was)
		return
	}
	if now.High < was.High || now.Owner.Epoch > now.High || now.High > policy.EpochMax {
		c.Fail("I3", "%s: highest epoch %d after %d (owner %d)", now.App, now.High, was.High, now.Owner.Epoch)
	}
	c.allot(a, now.Owner)
	if now.Owner.Session == was.Owner.Session || was.Owner.Empty() {
		return
	}
	for i := range c.instances {
		in := &c.instances[i]
		if in.app == now.App && in.session == was.Owner.Session && !in.stands() && !in.excused && !in.shaken {
			c.Fail("A1/A3", "%s: owner %s replaced by %q while %s is alive", now.App, was.Owner.Node, now.Owner.Node, in.name())
		}
	}
}

// strayed handles the claims that were lost when a stray write (see Checker.stray) replaced an app's
// record.
func (c *Checker) strayed(a *app, was *policy.AppRecord) {
	over := func(s policy.Session, e policy.Epoch) bool { return holds(was, s, e) && !a.holds(s, e) }
	a.breaks("a write from before the store was set back found its revision given again")
	c.forgetSuccessors(a)
	a.started = min(a.started, a.record.High)
	if s := a.record.Owner; s.Epoch != 0 && !s.Empty() {
		a.allotted[s.Epoch] = s.Nonce
	}
	for i := range c.processes {
		for j := range c.processes[i].rights {
			if r := &c.processes[i].rights[j]; r.app == a.name && !r.lost && over(r.session, r.epoch) {
				r.lost, r.until = true, c.noticed(PID(i))
			}
		}
	}
	for i := range c.instances {
		if in := &c.instances[i]; in.app == a.name && over(in.session, in.epoch) {
			c.unsettle(in)
		}
	}
}

// follow detects epochs that repeat or decrease. A lost bucket may cause this without breaking a rule,
// but then a node is right to raise an alarm.
func (a *app) follow(now *policy.AppRecord) {
	if now.High < a.highest {
		a.breaks(fmt.Sprintf("highest epoch %d after %d", now.High, a.highest))
	}
	a.highest = max(a.highest, now.High)
	s := now.Owner
	if s.Epoch == 0 || s.Nonce == "" {
		return
	}
	if n, ok := a.ever[s.Epoch]; ok && n != s.Nonce {
		a.breaks(fmt.Sprintf("epoch %d was given to two claims", s.Epoch))
	}
	a.ever[s.Epoch] = s.Nonce
}

// breaks records why two instances of the app may run at once. Only the first reason is kept.
func (a *app) breaks(why string) {
	if a.broken == "" {
		a.broken = why
	}
}

// Broken reports whether an app may have had more than one owner at a time, for example after the
// loss of a bucket or the pause of a host.
func (c *Checker) Broken(name policy.App) bool {
	return c.apps[name] != nil && c.apps[name].broken != ""
}

// Alarmed checks that a node had a valid reason to report two owners of an app.
func (c *Checker) Alarmed(n node.Name, name policy.App, why string) {
	if c.apps[name].broken == "" {
		c.Fail("alarm", "%s raises an alarm for nothing: %s: %s", n, name, why)
	}
}

func (c *Checker) allot(a *app, s policy.Slot) {
	if s.Empty() || s.Epoch == 0 {
		return
	}
	if n, ok := a.allotted[s.Epoch]; ok && n != s.Nonce {
		c.Fail("I3", "%s: epoch %d was allotted to two claims", a.name, s.Epoch)
	}
	a.allotted[s.Epoch] = s.Nonce
}
