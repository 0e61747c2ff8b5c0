package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/sim/checkers"
)

// store simulates the bucket. Each key has one value, which changes only by compare-and-set. All keys
// share one revision counter. The store remembers recent message IDs.
type store struct {
	identity policy.Identity
	floor    policy.Epoch // not 0: the bucket comes from a recovery
	era      uint64       // number of rollbacks so far
	seq      policy.Revision
	keys     []*register // in order of their creation
	byKey    map[policy.Key]*register
	log      []entry // the latest writes, by revision modulo logLen
	ids      map[string]policy.Revision
	idAge    []idSeen

	free    Time                // when the disk will have synced all writes
	syncing map[policy.Key]Time // when the disk will have synced the write of a key
}

// register is one key with its present value. It keeps old values for stale reads.
type register struct {
	key    policy.Key
	values []value
}

type value struct {
	record policy.Record
	at     Time
}

// entry is one write in the form in which its watchers get it.
type entry struct {
	rev    policy.Revision
	era    uint64
	record policy.Record
	viewed machine.Input
}

type idSeen struct {
	id string
	at Time
}

const (
	logLen    = 1 << 10         // a watcher that is further behind misses changes
	dedupeFor = 2 * time.Minute // like the stream of the real bucket
	staleMax  = 10 * time.Second
)

func newStore(identity string) store {
	return store{identity: policy.Identity(identity), byKey: map[policy.Key]*register{}, log: make([]entry, logLen), ids: map[string]policy.Revision{}, syncing: map[policy.Key]Time{}}
}

func (s *store) register(k policy.Key) *register {
	if s.byKey[k] == nil {
		s.byKey[k] = &register{key: k}
		s.keys = append(s.keys, s.byKey[k])
	}
	return s.byKey[k]
}

// asOf returns the value at a time, which must be recent.
func (r *register) asOf(t Time) policy.Record {
	for i := len(r.values) - 1; i >= 0; i-- {
		if r.values[i].at <= t {
			return r.values[i].record
		}
	}
	return policy.Record{Key: r.key}
}

func (r *register) last() policy.Revision {
	if n := len(r.values); n > 0 {
		return r.values[n-1].record.Rev
	}
	return 0
}

// cas is the only way to change a value. If a message ID is repeated, cas returns the first
// revision again.
func (s *store) cas(w *policy.Write, now Time) (policy.Revision, policy.Outcome) {
	if rev, ok := s.ids[w.ID]; ok {
		return rev, policy.OutcomeOK
	}
	r := s.register(w.Record.Key)
	if r.last() != w.Expect {
		return 0, policy.OutcomeRefused
	}
	s.seq++
	record := w.Record
	record.Rev = s.seq
	r.push(value{record, now})
	s.remember(w.ID, now)
	view := policy.View{Identity: s.identity, Seq: s.seq, Records: []policy.Record{record}}
	s.log[s.seq%logLen] = entry{s.seq, s.era, record, machine.Viewed{View: view}}
	return s.seq, policy.OutcomeOK
}

// push adds a value and drops those that are too old for any read.
func (r *register) push(v value) {
	old := 0
	for old+1 < len(r.values) && r.values[old+1].at < v.at-staleMax {
		old++
	}
	r.values = append(r.values[:0], append(r.values[old:], v)...)
}

func (s *store) remember(id string, now Time) {
	s.ids[id] = s.seq
	s.idAge = append(s.idAge, idSeen{id, now})
	for len(s.idAge) > 0 && s.idAge[0].at < now-dedupeFor {
		delete(s.ids, s.idAge[0].id)
		s.idAge = s.idAge[1:]
	}
}

// setBack rolls back all writes after t, which must be recent. Their revisions will be used again.
func (s *store) setBack(t Time) {
	s.era++
	s.seq = 0
	for _, r := range s.keys {
		r.values = slices.DeleteFunc(r.values, func(v value) bool { return v.at > t })
		s.seq = max(s.seq, r.last())
	}
	for i := range s.log {
		if s.log[i].rev > s.seq {
			s.log[i] = entry{}
		}
	}
	for len(s.idAge) > 0 && s.idAge[len(s.idAge)-1].at > t {
		delete(s.ids, s.idAge[len(s.idAge)-1].id)
		s.idAge = s.idAge[:len(s.idAge)-1]
	}
}

// snapshot returns the whole bucket at time t.
func (s *store) snapshot(t Time) policy.View {
	v := policy.View{Snapshot: true, Identity: s.identity, Floor: s.floor}
	for _, r := range s.keys {
		if c := r.asOf(t); !c.Absent() {
			v.Records = append(v.Records, c)
			v.Seq = max(v.Seq, c.Rev)
		}
	}
	return v
}

// request is a write or a read that is in flight.
type request struct {
	node    *simNode
	pid     checkers.PID
	req     machine.RequestID
	op      machine.Op
	write   policy.Write
	key     policy.Key // set for reads only
	sent    Time
	giveUp  Time // when the client stops waiting
	told    bool // the node has got an answer, or has given up
	willEnd bool // a kindGiveUp event is scheduled
	syncs   bool // the write has to wait for the disk
	rev     policy.Revision
	outcome policy.Outcome
	record  policy.Record
}

func (w *World) request(a *simNode, req machine.RequestID) *request {
	giveUp := a.host.clock.when(a.host.clock.read(w.now).Add(a.lease.Request))
	return &request{node: a, pid: a.pid, req: req, sent: w.now, giveUp: giveUp}
}

func (w *World) send(a *simNode, act machine.Write) {
	w.Stats.Writes++
	act.Write = w.written(a, act.Write)
	w.checkBlock(a, act.Write)
	w.check.Sent(a.pid, act.Op, act.Req, &act.Write)
	r := w.request(a, act.Req)
	r.op, r.write = act.Op, act.Write
	w.dispatchRequest(a, r, kindWrite, a.unreachable(act.Write.Alt))
}

func (w *World) read(a *simNode, act machine.Read) {
	r := w.request(a, act.Req)
	r.key, r.write.Alt = act.Key, act.Alt
	w.dispatchRequest(a, r, kindRead, a.unreachable(act.Alt))
}

// unreachable reports whether the node's requests do not reach the store. If alt is set, they go
// through the second server.
func (a *simNode) unreachable(alt bool) bool { return a.storeTo && (!alt || a.storeAlt) }

// unanswerable reports whether answers of the store do not reach the node.
func (a *simNode) unanswerable(alt bool) bool { return a.storeBy && (!alt || a.storeAlt) }

// dispatchRequest sends a request. It may be lost, or arrive long after its sender has given up.
func (w *World) dispatchRequest(a *simNode, r *request, k kind, cut bool) {
	if cut || w.stores.happens(w.round.lose) {
		w.giveUpAt(r)
		return
	}
	d := w.hop()
	if w.stores.happens(w.round.straggle) {
		d = w.stores.upTo(10 * a.lease.Request)
		if w.stores.happens(0.3) {
			r.giveUp = min(r.giveUp, w.now+w.stores.upTo(a.lease.Request)) // the connection has ended
		}
	}
	if w.now+d >= r.giveUp {
		w.giveUpAt(r)
	}
	w.schedule(event{at: w.now + d, kind: k, node: nobody, what: r})
}

// hop returns the one-way delay of a message to or from the store.
func (w *World) hop() time.Duration {
	if w.round.slow > 0 && w.stores.happens(0.2) {
		return w.stores.upTo(w.round.slow)
	}
	return time.Millisecond/4 + w.stores.upTo(3*time.Millisecond)
}

func (w *World) giveUpAt(r *request) {
	if r.willEnd {
		return
	}
	r.willEnd = true
	w.schedule(event{at: r.giveUp, kind: kindGiveUp, node: r.node.index, pid: r.pid, what: r})
}

// standsStill reports whether the store has no leader and answers nothing. A request that arrives
// then is lost, or waits for the next leader.
func (w *World) standsStill(r *request, k kind) bool {
	if w.now >= w.round.outage {
		return false
	}
	w.giveUpAt(r)
	if at := w.round.outage + w.hop(); at < r.sent+10*r.node.lease.Request && w.stores.happens(0.5) {
		w.schedule(event{at: at, kind: k, node: nobody, what: r})
	}
	return true
}

// sync queues a write for a slow disk, which syncs one write after the other. A write that the
// store refuses, or has applied already, takes no time. A write of a key that is still being synced
// is answered when the sync ends.
func (w *World) sync(r *request) {
	s, key := &w.store, r.write.Record.Key
	at, syncing := s.syncing[key]
	switch {
	case syncing:
	case s.register(key).last() == r.write.Expect:
		s.free = max(s.free, w.now) + w.Knobs.DiskSync
		at, r.syncs = s.free, true
		s.syncing[key] = at
	default:
		at = w.now
	}
	if at >= r.giveUp {
		w.giveUpAt(r)
	}
	w.schedule(event{at: at, kind: kindSynced, node: nobody, what: r})
}

func (w *World) writeArrives(r *request) {
	if r.syncs {
		delete(w.store.syncing, r.write.Record.Key)
	}
	if w.standsStill(r, kindWrite) {
		return
	}
	before := w.store.seq
	r.rev, r.outcome = w.store.cas(&r.write, w.now)
	if w.trace.on {
		w.trace.applied(w, r, w.store.seq != before)
	}
	if w.store.seq != before {
		if app := r.write.Record.App; app != nil && app.High < w.store.floor {
			w.check.Fail("I3", "%s: highest epoch %d, but a lost record may have had %d", app.App, app.High, w.store.floor)
		}
		w.applied(r)
	}
	w.answer(r)
}

func (w *World) applied(r *request) { w.change(r.pid, &r.write, r.rev, r.op) }

// change informs the checker and all watchers about a write.
func (w *World) change(by checkers.PID, write *policy.Write, rev policy.Revision, op machine.Op) {
	record := &write.Record
	w.mix(uint64(rev))
	switch op {
	case machine.OpExpire:
		w.Stats.Expired++
	case machine.OpCertify:
		w.Stats.Certified++
	case machine.OpClose:
		w.Stats.Closed++
	}
	if op == machine.OpRenew && record.Node.Local == "" {
		w.nodeOf(record.Node.Node).forgotten = false
	}
	if record.Config != nil {
		w.round.applied = w.now
	}
	if record.App != nil {
		w.round.written = w.now
		w.mix(uint64(record.App.Owner.Epoch))
	}
	w.noteDeath(write, rev)
	w.check.Applied(by, write, rev)
	w.publish(rev)
}

func (w *World) readArrives(r *request) {
	if w.standsStill(r, kindRead) {
		return
	}
	at := w.now
	if w.stores.happens(w.round.stale) {
		at -= w.stores.upTo(staleMax)
	}
	r.record, r.outcome = w.store.register(r.key).asOf(at), policy.OutcomeOK
	w.answer(r)
}

// answer sends the answer to the node. The answer may be lost or late.
func (w *World) answer(r *request) {
	a := r.node
	if r.pid != a.pid {
		return
	}
	if a.unanswerable(r.write.Alt) || w.stores.happens(w.round.loseReply) {
		w.giveUpAt(r)
		return
	}
	d := w.hop()
	if w.stores.happens(w.round.straggle) {
		d = w.stores.upTo(5 * a.lease.Request)
	}
	if w.now+d >= r.giveUp {
		w.giveUpAt(r)
	}
	w.schedule(event{at: w.now + d, kind: kindAnswer, node: a.index, pid: r.pid, what: r})
}

func (w *World) gaveUp(a *simNode, r *request) {
	if r.told {
		return
	}
	r.told = true
	w.Stats.Unknown++
	if r.op == "" {
		w.step(a, machine.ReadDone{Req: r.req})
		return
	}
	w.step(a, machine.Wrote{Req: r.req, Outcome: policy.OutcomeUnknown})
}

// answered delivers an answer, even if the sender has given up.
func (w *World) answered(a *simNode, r *request) {
	late := r.told
	r.told = true
	if late {
		w.Stats.Late++
	}
	if r.op == "" {
		w.check.Saw(a.pid, a.reads(r.record))
		w.step(a, machine.ReadDone{Req: r.req, OK: true, Record: r.record})
		return
	}
	switch r.outcome {
	case policy.OutcomeOK:
		w.check.Acknowledged(a.pid, r.op, r.req, &r.write, late)
	case policy.OutcomeRefused:
		w.Stats.Refused++
	}
	w.step(a, machine.Wrote{Req: r.req, Outcome: r.outcome, Rev: r.rev})
}
