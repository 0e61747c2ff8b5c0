package machine

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// bucket is what this node knows of the whole store, and whether it may trust the store. A store
// that has lost data would give epochs and apps twice.
type bucket struct {
	ready         bool   // a full picture of this bucket was seen
	lost          string // why the picture is not current; empty: it is
	lostAt        Instant
	identity      policy.Identity
	seq           policy.Revision // highest revision that the picture had
	most          policy.Revision // highest revision seen anywhere
	since         Instant         // when this bucket was first seen, or its picture last went back
	trusted       bool
	trustedBefore bool // trusted before the picture went back
	maybeSetBack  bool // the picture went back; why is not certain yet
	wasSetBack    bool // the store was certainly set back: acknowledged writes are lost
	notFirst      bool // this process has seen another bucket before, or this one before it was set back

	// The cells as the store has sent them. A value that is known from the answer to a read or
	// write is newer, or no longer true. nil: the store has sent nothing yet.
	picture map[policy.Key]policy.Cell
	at      policy.Revision // revision of picture
	watched bool            // a decision waits for the next change of picture, even if that is only a renewal

	ahead   policy.Revision // revision that is known from answers and not in the picture yet; 0: none
	aheadAt Instant         // since when this node waits for it
	awaited []policy.Cell   // keys and revisions from answers that are not in the picture yet, oldest first
}

func (m *Machine) viewed(v policy.View) {
	b := &m.bucket
	if v.Lost != "" {
		if b.lost == "" {
			b.lostAt = m.now
		}
		b.lost = v.Lost
		m.markDirty() // a caller may wait for a record that can't be read now
		return
	}
	if v.Identity != "" && v.Identity != b.identity {
		m.newBucket(v.Identity)
	}
	if v.Snapshot {
		m.snapshot(v)
	} else {
		m.changed(v)
	}
	if b.watched && v.Seq > b.seq {
		b.watched = false
		m.markDirty()
	}
	b.seq = max(b.seq, v.Seq)
	b.saw(v.Seq, m.now)
	for _, c := range v.Cells {
		m.learn(c)
		m.noteViewed(c)
	}
}

// blind reports whether the picture has been lost for so long that the others must not count on
// this node. The node may still renew its lease, through another server.
func (m *Machine) blind() bool {
	return m.bucket.lost != "" && m.passed(m.bucket.lostAt.Add(m.cfg.Lease.TTL))
}

func (b *bucket) paint(v policy.View) {
	for _, c := range v.Cells {
		b.picture[c.Key] = c
	}
	b.at = v.Seq
}

// saw notes a revision from any source. The picture must reach it.
func (b *bucket) saw(rev policy.Revision, now Instant) {
	b.most = max(b.most, rev)
	switch {
	case b.seq >= b.most:
		b.ahead = 0
	case b.seq >= b.ahead:
		b.ahead, b.aheadAt = b.most, now
	}
}

// noteRevision notes the revision of a value. If the picture does not have it yet, it must come.
func (b *bucket) noteRevision(k policy.Key, rev policy.Revision, now Instant) {
	b.saw(rev, now)
	if rev > b.seq {
		b.awaited = append(b.awaited, policy.Cell{Key: k, Rev: rev})
	}
}

func (m *Machine) snapshot(v policy.View) {
	b := &m.bucket
	b.lost = ""
	m.markDirty()
	b.picture = map[policy.Key]policy.Cell{}
	b.paint(v)
	switch {
	case v.Seq < b.seq && !b.maybeSetBack:
		// This is an old picture from a leader that was cut off, or the store was set back. Until
		// that is certain, this node writes only renewals. If one is accepted, the store still has
		// this node's last renewal.
		b.trustedBefore, b.maybeSetBack, b.trusted, b.since = b.trusted, true, false, m.now
		m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: fmt.Sprintf("the store went back from %d to %d", b.seq, v.Seq)})
	case v.Seq >= b.seq:
		m.pictureCaughtUp()
	}
	b.awaited = slices.DeleteFunc(b.awaited, func(c policy.Cell) bool { return c.Rev <= v.Seq })
	b.ready = true
	for _, a := range m.apps {
		a.looked = true
		if a.rec == nil && a.missing == 0 {
			a.missing = m.now // if the picture has the record, viewed learns it next
		}
	}
}

func (m *Machine) changed(v policy.View) {
	b := &m.bucket
	if b.picture == nil || v.Seq <= b.at {
		return
	}
	b.paint(v)
	switch {
	case b.maybeSetBack && v.Seq >= b.seq:
		m.pictureCaughtUp()
	case !b.maybeSetBack && m.pictureContradicts():
		m.wentBack()
	}
}

// pictureContradicts reports whether the picture has reached the revision of an answer and shows
// another value there.
func (m *Machine) pictureContradicts() bool {
	b := &m.bucket
	for len(b.awaited) > 0 && b.awaited[0].Rev <= b.at {
		k := b.awaited[0].Key
		b.awaited = b.awaited[1:]
		if m.gone(k) {
			return true
		}
	}
	return false
}

// pictureCaughtUp is called when the picture has reached the highest revision seen before. If
// everything known is in it, it was only an old picture. Otherwise the store was set back, and
// others have written to it since.
func (m *Machine) pictureCaughtUp() {
	b := &m.bucket
	if m.forgotten() {
		m.wentBack()
		return
	}
	if b.maybeSetBack {
		b.maybeSetBack, b.trusted = false, b.trustedBefore
		m.markDirty()
	}
}

// forgotten reports whether the picture lacks a known value although it has reached that revision.
func (m *Machine) forgotten() bool {
	for _, a := range m.apps {
		if m.gone(policy.AppKey(a.App)) || m.gone(policy.PermitKey(a.App)) {
			return true
		}
	}
	for _, mb := range m.members {
		if m.gone(policy.NodeKey(mb.name)) {
			return true
		}
	}
	return m.gone(policy.NodeKey(m.cfg.Self)) || m.gone(policy.ConfigKey())
}

func (m *Machine) gone(k policy.Key) bool {
	known, b := m.knownCell(k), &m.bucket
	return known.Rev > 0 && known.Rev <= b.at && replacedBy(known, b.picture[k])
}

// knownCell returns the newest known value of a key, or only its revision if the value could not be
// read.
func (m *Machine) knownCell(k policy.Key) policy.Cell {
	switch k.Kind {
	case policy.KeyApp:
		if a := m.appOf[policy.App(k.Name)]; a != nil {
			return policy.Cell{Key: k, Rev: a.rev, App: a.rec}
		}
	case policy.KeyNode:
		n := node.Name(k.Name)
		mb := m.memberOf[n]
		if n == m.cfg.Self {
			mb = m.self
		}
		if mb != nil {
			return mb.newest()
		}
	case policy.KeyPermit:
		if s := m.permits[policy.App(k.Name)]; s != nil {
			return s.newest()
		}
	case policy.KeyConfig:
		return m.spec.newest()
	}
	return policy.Cell{Key: k}
}

// replacedBy reports whether the store, which has c, must have lost the known value: c is older, or
// is another value at the same revision.
func replacedBy(known, c policy.Cell) bool {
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
	case known.Permit != nil && c.Permit != nil:
		return !maps.Equal(known.Permit.Nodes, c.Permit.Nodes)
	}
	return false
}

// wentBack handles a store that was certainly set back. This node forgets all revisions, as for a
// new bucket. Its apps run on until the deadline, or until their record names another owner. So it
// reads the records of the apps that it runs.
func (m *Machine) wentBack() {
	b := m.bucket
	m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: "the store was set back: what had been acknowledged is gone"})
	m.newBucket(b.identity)
	m.bucket.wasSetBack, m.bucket.lost = true, b.lost
	if b.picture != nil {
		m.repaint(&b)
	}
	for _, a := range m.apps {
		if a.claim != nil && a.rev == 0 {
			m.confirm(&a.cellState)
		}
	}
}

// givenAgain handles an acknowledged write at a revision that had been seen before the write was
// sent: the store was set back. A picture that has reached that revision without this write is from
// before.
func (m *Machine) givenAgain(c policy.Cell) {
	if b := &m.bucket; b.at >= c.Rev && replacedBy(c, b.picture[c.Key]) {
		b.picture = nil
	}
	m.wentBack()
}

// repaint learns all cells again from the picture of a bucket that was set back.
func (m *Machine) repaint(old *bucket) {
	b := &m.bucket
	b.seq, b.most, b.ready = old.at, old.at, true
	b.picture, b.at = old.picture, old.at
	m.learn(b.picture[policy.ConfigKey()])
	for _, a := range m.apps {
		a.looked = true
		m.learn(b.picture[policy.AppKey(a.App)])
		m.learn(b.picture[policy.PermitKey(a.App)])
	}
	for _, mb := range m.members {
		m.learn(b.picture[policy.NodeKey(mb.name)])
	}
	m.learn(b.picture[policy.NodeKey(m.cfg.Self)])
}

// newBucket forgets every revision, since revisions mean nothing in another bucket. Apps run on
// until the deadline.
func (m *Machine) newBucket(id policy.Identity) {
	notFirst := m.bucket.identity != ""
	m.bucket = bucket{identity: id, since: m.now, notFirst: notFirst, lostAt: m.now}
	if m.session.id != "" && m.session.deadline == 0 {
		// The node's session was found by reading and never renewed, so nothing runs in it. It has no
		// deadline and would never end.
		m.session = session{fenced: m.session.fenced, seq: m.session.seq, why: "the bucket is another one"}
	}
	m.session.bucketGone = m.session.id != ""
	for _, a := range m.apps {
		a.forgetRecord(m)
	}
	for _, mb := range m.members {
		m.forgetCell(&mb.cellState)
		mb.unchangedSince = m.now
	}
	m.forgetCell(&m.self.cellState)
	m.self.unchangedSince = m.now
	m.forgetSharedRecords()
	m.beats.changed = true
	m.markDirty()
}

// decideTrust decides whether this node may act on the bucket (rule 8 of docs/dev/protocol.md).
func (m *Machine) decideTrust() {
	b := &m.bucket
	if !b.ready {
		return
	}
	if b.trusted {
		if b.ahead > 0 && b.lost == "" && m.passed(b.aheadAt.Add(m.quarantine())) {
			m.wentBack() // after so long the missing write will not come
		}
		return
	}
	if b.maybeSetBack {
		if m.quarantined() {
			m.wentBack()
		}
		return
	}
	if b.wasSetBack && (b.lost != "" || !m.quarantined()) {
		return // the others may not have noticed the loss, so their word does not count
	}
	if m.knowsBucket() || m.vouched() || m.firstBoot() || m.quarantined() {
		b.trusted = true
		m.disk.trust(b.identity, b.seq)
		for _, mb := range m.members {
			if n := mb.cell.Node; n != nil {
				m.noteLease(time.Duration(n.TTL))
			}
		}
		m.beats.changed = true
		m.markDirty()
	}
}

func (m *Machine) knowsBucket() bool {
	b, mem := &m.bucket, m.cfg.Memory
	return !b.notFirst && b.identity == mem.Identity && b.seq >= mem.Seq
}

// vouched reports whether a live node already acts on this bucket.
func (m *Machine) vouched() bool {
	for _, mb := range m.members {
		if mb.present() && mb.known && mb.beat.Vouches && mb.beat.Identity == m.bucket.identity {
			return true
		}
	}
	return false
}

// firstBoot reports whether all nodes that could remember a bucket are heard and none does, or the
// operator said so.
func (m *Machine) firstBoot() bool {
	return !m.bucket.notFirst && (m.cfg.NewCluster || len(m.unheardFirst()) == 0)
}

// unheardFirst lists the nodes that remember a bucket, or may do so.
func (m *Machine) unheardFirst() []string {
	var out []string
	for _, n := range m.cfg.FirstBoot {
		if n == m.cfg.Self {
			if m.disk.remembers() {
				out = append(out, string(n)+" remembers another bucket")
			}
			continue
		}
		switch mb := m.member(n); {
		case !mb.present() || !mb.known:
			out = append(out, string(n))
		case mb.beat.Memory:
			out = append(out, string(n)+" remembers another bucket")
		}
	}
	return out
}

// quarantined reports whether everything that could run by the old bucket has ended.
func (m *Machine) quarantined() bool {
	return m.passed(m.bucket.since.Add(m.quarantine()))
}

// quarantine is the longest lease ever seen plus the fence. If a bucket or record is lost, every
// instance that it allowed has ended after that time.
func (m *Machine) quarantine() time.Duration { return m.longest + m.cfg.Lease.Fence() }

// mayWrite reports whether the bucket is trusted, and its identity is on disk.
func (m *Machine) mayWrite() bool {
	return m.bucket.trusted && m.disk.durable.Identity == m.bucket.identity
}
