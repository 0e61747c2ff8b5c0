package candidate

import (
	"fmt"
	"time"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// view is what a candidate knows about the store.
type view struct {
	Stored
	seenAt time.Duration // when the candidate first saw this revision
	// doubted means that the record may hide an owner: it is damaged, lost, older than before, or from another bucket.
	doubted  bool
	wentBack bool // the last read was old, or the store has lost a write
	sawOwner bool // at any time

	bucket    policy.Identity // empty before the first Look
	bucketAt  time.Duration   // no candidate has renewed a lease in an earlier bucket after this time
	slewWait  time.Duration   // how much later bucketAt may be, if the clock of the server runs fast
	contactAt time.Duration   // the bucket certainly existed at this time

	term       Term
	termAt     time.Duration // the store has lost no write after this time; 0: no restart is known
	sawRestart bool          // the candidate knows the epochs of an earlier term
	recheck    bool          // the revision was read before the term, so the store may have used it again

	explained time.Duration // the end of the last wait that the operator was told about

	high    policy.Epoch  // the highest epoch that the candidate has seen
	floor   policy.Epoch  // see policy.View.Floor
	longest time.Duration // the longest lease that it has seen
}

// current returns the view's record, with its age at the given time.
func (v *view) current(now time.Duration) Stored {
	s := v.Stored
	s.Age += now - v.seenAt
	return s
}

// outdated reports whether the record lacks the present term. The store may then have lost a later claim.
func (v *view) outdated() bool { return v.term != "" && (v.Record == nil || v.Record.Term != v.term) }

// restartOver returns when each lease has ended that the store may have lost.
func (v *view) restartOver() time.Duration {
	switch {
	case !v.outdated():
		return 0
	case v.Record != nil && v.Record.Term != "": // a late write of an earlier term can have replaced an owner
		return max(v.termAt, v.seenAt-slew.Elapsed(v.Age)) + v.longest
	case v.termAt == 0:
		return 0
	}
	return v.termAt + v.longest
}

// freeAt returns the time from which no other candidate can be running the command, unless the record changes.
func (v *view) freeAt() time.Duration {
	at := max(v.bucketAt+v.slewWait+v.longest, v.seenAt)
	switch at = max(at, v.restartOver()); {
	case v.doubted:
		return max(at, v.seenAt+v.longest)
	case v.Record != nil && v.Record.Owner != "":
		return max(at, v.seenAt+time.Duration(v.Record.TTL))
	}
	return at
}

// nextEpoch returns the epoch of a new claim.
func (v *view) nextEpoch(born time.Duration) policy.Epoch {
	free := v.Record == nil || v.Record.Owner == ""
	if v.doubted && v.high > 0 || free && !v.sawRestart && born < v.restartOver() { // a lost record may have had epochs that this candidate has not seen
		return max(v.high, v.floor) + policy.EpochGap
	}
	return max(v.high, v.floor) + 1
}

// adopt makes s the view's record. lost says that the store has lost a write that the candidate knew.
func (m *Machine) adopt(s Stored, lost bool) {
	v := &m.view
	if s.Record != nil && s.Record.Epoch.Impossible(v.high) {
		s.Record = nil
	}
	if m.request.writesFail && s.Rev > v.Rev { // somebody has written
		m.storeWorks()
	}
	v.Stored, v.seenAt, v.wentBack = s, m.now.Boot, lost
	if s.Record == nil {
		v.doubted = lost || s.Rev > 0 || v.high > 0
		return
	}
	v.sawOwner = v.sawOwner || s.Record.Owner != ""
	v.doubted = lost || s.Record.Bucket != v.bucket
	if !v.doubted { // its writer has waited for the owner from an earlier bucket, or is that owner
		v.slewWait = 0
	}
	v.high, v.longest = max(v.high, s.Record.Epoch), max(v.longest, time.Duration(s.Record.TTL))
}

// changed handles an announcement. It does not say which bucket has sent it, so anything unusual needs a Look.
func (m *Machine) changed(s Stored) {
	switch v, r := &m.view, &m.request; {
	case v.bucket == "" || s.Record == nil || s.Record.Bucket != v.bucket || s.Rev < v.Rev,
		v.term != "" && s.Record.Term != "" && s.Record.Term != v.term:
		r.lookAt = 0
	case s.Rev > v.Rev:
		m.adopt(s, false)
		r.workedAt = m.now.Boot
		if r.lookAt != 0 {
			r.lookAt = m.now.Boot + m.lookEvery(time.Duration(s.Record.TTL)/6)
		}
		if m.runs() { // renewals can succeed in a new bucket, and only a Look shows that
			r.lookAt = min(r.lookAt, v.contactAt+m.Lease.TTL)
		}
	}
}

func (m *Machine) looked(l Looked) {
	v, r := &m.view, &m.request
	newTerm := l.Term != v.term
	switch {
	case l.Bucket != v.bucket:
		m.enterBucket(l)
	case l.Rev < r.known:
		m.adopt(l.Stored, true)
	case l.Rev > v.Rev:
		m.adopt(l.Stored, false)
	case l.Rev == v.Rev && !sameClaim(l.Record, v.Record):
		m.adopt(l.Stored, true)
	case l.Rev == v.Rev && (newTerm || v.recheck): // the revision may belong to a later renewal now
		m.adopt(l.Stored, v.wentBack)
	}
	v.sawRestart = v.sawRestart || newTerm && v.term != ""
	if v.term = l.Term; newTerm && l.Restarted {
		v.termAt = m.now.Boot - slew.Elapsed(max(l.TermAge, 0))
	}
	if v.recheck = newTerm && v.Rev > 0 && v.outdated(); v.recheck {
		r.lookAt = 0
	}
	v.contactAt, v.floor = r.sent.Boot, max(v.floor, l.Floor)
	switch {
	case v.Newer:
		m.endWith(End{Reason: GaveUp, Text: fmt.Sprintf("the record of %s was written by a newer regent", m.Name), Hint: "upgrade regent on this machine"})
	case len(l.Configured) > 0 && !m.runs():
		m.endWith(IsApp(m.Name, status.Join(l.Configured, ", ")))
	}
	m.confirmClaim(l.Rev)
}

// IsApp is the end of a candidate whose name is that of an app on the given nodes.
func IsApp(name policy.App, nodes string) End {
	return End{
		Reason: GaveUp, Text: fmt.Sprintf("%s is an app in the configuration of the cluster, on %s", name, nodes),
		Hint: fmt.Sprintf("choose another name. To start the app, run: regent start %s", name),
	}
}

func sameClaim(a, b *Record) bool {
	return a == nil || b == nil || a.Claim == b.Claim && a.Owner == b.Owner && a.Bucket == b.Bucket
}

// TwoClusters is the end of a candidate that has found two stores with the name of its cluster.
func TwoClusters() End {
	return End{
		Reason: GaveUp, Text: "there are two clusters with this name: the NATS servers have different records. Each cluster could run one instance",
		Hint: "name only the servers of one cluster with --server, and use the same servers for all candidates",
	}
}

// enterBucket handles the first bucket that the candidate sees, and each bucket that replaces it.
func (m *Machine) enterBucket(l Looked) {
	v := &m.view
	age := max(l.BucketAge, 0)
	v.bucketAt, v.slewWait = m.now.Boot-age, age-slew.Elapsed(age)
	if v.bucket != "" {
		switch {
		case l.Bucket.Same(v.bucket): // only the creation time is new: NATS has restarted, or has restored a backup
		case v.bucketAt+v.slewWait+v.longest < v.contactAt: // both buckets have existed at the same time
			m.endWith(TwoClusters())
			m.lose()
		default:
			m.warn("%s: NATS has lost its records, or they were replaced", m.Name)
		}
		v.bucketAt, v.slewWait = m.now.Boot, 0 // this candidate knows that a lease may remain, so it does not rely on the server's clock
	}
	v.bucket = l.Bucket
	if m.adopt(l.Stored, false); v.doubted && v.Rev > 0 {
		// The record was read before the identity. So its revision may be from an earlier bucket.
		v.Stored, m.request.lookAt = Stored{}, 0
	}
}
