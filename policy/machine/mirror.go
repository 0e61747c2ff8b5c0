package machine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// bucket is what this node knows of the whole store. The store sends each change to the mirror, this
// node's copy of the records. Answers to reads and writes may be ahead of the mirror. If the mirror
// reaches their revision and shows something else, the store was rolled back.
type bucket struct {
	identity     policy.Identity
	floor        policy.Epoch // the highest policy.View.Floor so far. It outlasts the bucket: its epochs stay given out
	since        Instant      // when this bucket was first seen, or its mirror last went back
	notFirst     bool         // this process has seen another bucket, or saw this bucket before a rollback
	trusted      bool         // safe to act on: no instance can still run under a claim that this bucket lacks
	maybeSetBack bool         // the mirror's revision went down, and the cause is not known yet
	wasSetBack   bool         // the store was certainly rolled back, so acknowledged writes are lost

	mirror map[policy.Key]policy.Record // nil: the store has sent nothing yet
	at     policy.Revision              // revision of the mirror
	seq    policy.Revision              // highest revision that the mirror had
	ready  bool                         // the mirror was complete once: a record that was not in it does not exist
	lost   string                       // why the mirror is not current; empty: it is
	lostAt Instant

	exposed bool // see policy.View

	highest policy.Revision // highest revision seen anywhere
	ahead   policy.Revision // revision that is known from answers and not in the mirror yet; 0: none
	aheadAt Instant         // when this node began to wait for the revision in the field ahead
	awaited []policy.Record // keys and revisions from answers that are not in the mirror yet, oldest first
}

func (in Viewed) apply(m *Machine) {
	b, v := &m.bucket, in.View
	if v.Lost != "" {
		if b.lost == "" {
			b.lostAt = m.now
		}
		b.lost = v.Lost
		m.markDirty() // a caller may wait for a record that can't be read now
		return
	}
	if v.Identity != "" && !v.Identity.Same(b.identity) {
		m.newBucket(v.Identity)
	}
	if v.Snapshot {
		m.replaceMirror(v)
	} else {
		m.updateMirror(v)
	}
	if m.wakeups.onChange && v.Seq > b.seq {
		m.wakeups.onChange = false
		m.markDirty()
	}
	b.seq = max(b.seq, v.Seq)
	b.saw(v.Seq, m.now)
	for _, c := range v.Records {
		m.learn(c)
		m.checkEpochOrder(c)
	}
}

func (b *bucket) copyIn(v policy.View) {
	for _, c := range v.Records {
		b.mirror[c.Key] = c
	}
	b.at = v.Seq
}

// saw notes a revision from the mirror or from the answer to a request. If the mirror is behind that
// revision, saw notes since when: a mirror that never catches up means that the store has lost writes.
func (b *bucket) saw(rev policy.Revision, now Instant) {
	b.highest = max(b.highest, rev)
	switch {
	case b.seq >= b.highest:
		b.ahead = 0
	case b.seq >= b.ahead:
		b.ahead, b.aheadAt = b.highest, now
	}
}

// noteRevision notes that a key was seen at a revision. If the mirror has not reached that revision yet,
// mirrorContradicts checks later that the write arrives there.
func (b *bucket) noteRevision(k policy.Key, rev policy.Revision, now Instant) {
	b.saw(rev, now)
	if rev > b.seq {
		b.awaited = append(b.awaited, policy.Record{Key: k, Rev: rev})
	}
}

func (m *Machine) replaceMirror(v policy.View) {
	b := &m.bucket
	if b.lost != "" {
		b.lost = ""
		m.lease.MirrorReturned(m.now)
	}
	m.markDirty()
	b.exposed = v.Exposed
	b.mirror, b.floor = map[policy.Key]policy.Record{}, max(b.floor, v.Floor)
	b.copyIn(v)
	switch {
	case v.Seq < b.seq && !b.maybeSetBack:
		// The snapshot is older than what this node has seen. Either it comes from a leader that was cut
		// off, or the store was rolled back. Until this node knows which, it only renews its lease. That
		// is safe, because a renewal succeeds only if the store still has the previous one.
		b.maybeSetBack, b.since = true, m.now
		m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: fmt.Sprintf("the store went back from %d to %d", b.seq, v.Seq)})
	case v.Seq >= b.seq:
		m.mirrorCaughtUp()
	}
	b.awaited = slices.DeleteFunc(b.awaited, func(c policy.Record) bool { return c.Rev <= v.Seq })
	b.ready = true
	for _, a := range m.apps {
		if a.rec == nil && a.missing == 0 {
			a.missing = m.now // if the mirror has the record, the caller learns it next
		}
	}
}

func (m *Machine) updateMirror(v policy.View) {
	b := &m.bucket
	if b.mirror == nil || v.Seq <= b.at {
		return
	}
	b.copyIn(v)
	switch {
	case b.maybeSetBack && v.Seq >= b.seq:
		m.mirrorCaughtUp()
	case !b.maybeSetBack && m.mirrorContradicts():
		m.storeWasSetBack()
	}
}

// mirrorContradicts reports whether the mirror has reached the revision of an answer and shows
// another value there.
func (m *Machine) mirrorContradicts() bool {
	b := &m.bucket
	for len(b.awaited) > 0 && b.awaited[0].Rev <= b.at {
		k := b.awaited[0].Key
		b.awaited = b.awaited[1:]
		if m.wasLost(k) {
			return true
		}
	}
	return false
}

// mirrorCaughtUp is called when the mirror has reached the highest revision seen before. If everything
// known is in it, the mirror was only old. Otherwise the store was rolled back, and others have written
// to it since.
func (m *Machine) mirrorCaughtUp() {
	if slices.ContainsFunc(m.keys(), m.wasLost) {
		m.storeWasSetBack()
	} else if m.bucket.maybeSetBack {
		m.bucket.maybeSetBack = false
		m.markDirty()
	}
}

// wasLost reports whether the mirror lacks the known value of a key, although it has reached that
// revision. For an unusable value, it compares only the revisions.
func (m *Machine) wasLost(k policy.Key) bool {
	r := m.recordOf(k)
	if r == nil || r.rev == 0 || r.rev > m.bucket.at {
		return false
	}
	known := policy.Record{Rev: r.rev}
	if k.Kind == policy.KeyApp {
		known.App = m.appOf[policy.App(k.Name)].rec
	} else if r.readable() {
		known = r.value
	}
	return replacedBy(known, m.bucket.mirror[k])
}

// replacedBy reports whether c, the store's value of a key, shows that the store has lost the value that
// this node knows. That is so if c has a lower revision, or other content at the same revision.
func replacedBy(known, c policy.Record) bool {
	switch {
	case c.Rev != known.Rev:
		return c.Rev < known.Rev
	case known.Node != nil && c.Node != nil:
		o, n := known.Node, c.Node
		return o.Session != n.Session || o.State != n.State || o.Seq != n.Seq
	case known.App != nil && c.App != nil:
		o, n := known.App, c.App
		return o.Owner.Session != n.Owner.Session || o.Owner.Nonce != n.Owner.Nonce || o.Next.Session != n.Next.Session ||
			o.High != n.High || o.Want != n.Want
	case known.Config != nil && c.Config != nil:
		o, n := known.Config, c.Config
		return o.Session != n.Session || o.Digest != n.Digest || o.Serial != n.Serial
	case known.Order != nil && c.Order != nil:
		return known.Order.ID != c.Order.ID
	case known.Permit != nil && c.Permit != nil:
		return !maps.Equal(known.Permit.Nodes, c.Permit.Nodes)
	}
	return false
}

// storeWasSetBack handles a store that was certainly rolled back. This node forgets all revisions, as for
// a new bucket. Its apps keep running until the deadline, or until their record names another owner. So
// the node reads the records of the apps that it runs.
func (m *Machine) storeWasSetBack() {
	old, b := m.bucket, &m.bucket
	m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: "the store was set back: it has lost writes that it had confirmed"})
	m.newBucket(old.identity)
	b.wasSetBack, b.lost, b.exposed = true, old.lost, old.exposed
	if old.mirror != nil {
		b.mirror, b.ready = old.mirror, true
		b.at, b.seq, b.highest = old.at, old.at, old.at
		for _, k := range m.keys() {
			m.learn(b.mirror[k])
		}
	}
	for _, a := range m.apps {
		if a.claim != nil && a.rev == 0 {
			m.reread(&a.record)
		}
	}
}

// revisionReused handles an acknowledged write at a revision that had been seen before the write was
// sent. That proves that the store was rolled back. A mirror that has reached that revision without this
// write is outdated, so the node drops it.
func (m *Machine) revisionReused(c policy.Record) {
	if b := &m.bucket; b.at >= c.Rev && replacedBy(c, b.mirror[c.Key]) {
		b.mirror = nil
	}
	m.storeWasSetBack()
}

// knowsRecordOf reports whether this node has a current record of the app, and understands it.
func (m *facts) knowsRecordOf(a *app) bool {
	return m.bucket.ready && m.bucket.lost == "" && a.rec != nil && !a.newer && (!m.spec.newer || m.spec.settled())
}
