// Package checkers judges one simulation of a cluster. It uses only what can be seen from outside:
// what nodes sent, what the store applied and answered, and which processes ran when. It does not look
// into the state machines.
//
// A Checker is told one fact after the other, in the order of real time. Err keeps the first broken
// invariant. docs/dev/testing.md explains the invariants:
//
//	I1  at most one instance of an app executes at any time
//	I2  an instance starts only in a valid session, under the latest claim of
//	    its node; the node knows that the claim was applied, and has not
//	    given it up
//	I3  each start has a higher epoch than the last one, except a restart in
//	    place; no epoch is given to two claims
//	I4  an instance ends at the latest FENCE + Kill + Late after the last
//	    acknowledged renewal or answered pulse was sent, on the clock of its host
//	I5  after the faults exactly one instance runs, or none after a stop
//	I6  it runs on the best candidate, and then nothing moves any more
//	I7  nothing starts before the barrier
//	I8  others end a session only after its right to act is over
//	I9  this also holds if the other node has a shorter lease
//	I10 an instance that its node has frozen counts as ended. It thaws only
//	    within a lease, and never after another instance has started
//
// A node may raise the alarm of a double owner only in three cases: one epoch was given twice, the
// epochs of a record went back, or two instances may have run as documented.
//
// docs/dev/protocol.md names the cases in which two instances may run. The checkers excuse exactly
// these. checker_test.go tests each beside a violation that must be caught.
//
//   - shaken: the store was set back and has lost the claim of an instance, or the renewals of
//     a session. The node can't know that yet. Excused until the session is renewed, at most
//     for 2 FENCE + Late + Kill after the first set back that lost it, or after the last pulse. In that time the lease
//     is renewed once more and runs out.
//   - lost: an instance starts by a claim that the store has lost in this way. Excused for the
//     same time.
//   - stray: a write replaces the right of another node. The store had lost what the sender
//     knew and used the revision again for another value. Only this write is excused. Whoever
//     loses a right by it is shaken from then on.
//   - Epochs may be used again if the store has lost them. A node that has started an
//     app by an epoch, or has read it, must still not use a lower one.
//   - Epochs may fall after somebody has written into the record, in two cases. The record was damaged
//     twice, and no node with a lease has read the first repair. Or the cluster has continued from a
//     forged epoch, and the app runs nowhere.
//   - bygone: an instance has an epoch from a lost bucket, and the new bucket begins with low
//     epochs. Excused until the instance ends. On the disk of a node the epochs still
//     grow.
//   - unknown: an instance from a lost bucket has a longer lease than a node knows that starts
//     later, with a shorter lease and an empty disk. That node waits only for the
//     longest lease that it knows. Excused until the fence of the instance (I4).
//   - excused, after a pause: the host of an instance was paused with all its clocks, and the
//     lease has run out. Nothing on the host can know that in time. Package sim demands that
//     the instance ends within Late + Kill after the host continues.
//   - excused, without a warden: node and warden are gone, and the kernel does not kill the
//     instance. Excused until it ends. Nobody may certify the death of its node before that
//     (I4).
//   - frozen: the instance executes nothing. Excused until it executes again.
//   - broken: two instances of an app may have run. Later alarms and findings of the audit
//     about this app are right, for good.
//   - respecified: the app is not on the best candidate, because a changed specification alone
//     moves nothing. Excused until a node is told to start the app.
package checkers
