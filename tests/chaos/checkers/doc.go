// Package checkers judges the trace of a cluster that went through faults. It uses only what can be
// seen from outside (package trace): no state of a node and no log.
//
// It checks these invariants of docs/dev/testing.md:
//
//	I1  Together: at most one instance of an app has a living process at any time
//	I2  Claims: an instance begins only if the store has held a record with this
//	    node, session and epoch as owner
//	I3  Epochs: each start has a higher epoch, except that one claim may start
//	    again on the same node; the highest epoch of a record never falls
//	I4  Fences: an instance is gone at the latest Fence + Kill + Late after its
//	    session's last renewal; the check uses the time when the renewal was
//	    stored, which is a little later than the time when it was sent;
//	    if the store can stall, Grace adds to this until the session is expired
//	I5, I6
//	    Settle: within a time limit after the faults exactly one instance runs, on
//	    the best node, and then nothing moves
//	I7  Barrier: nothing begins before the end of the barrier
//	I8  Endings: a session is expired only after Fence has passed since its last
//	    renewal was stored; it is certified dead only when its processes are gone;
//	    an app gets a new owner only after the session of the old one has ended
//
// Linear checks that the compare-and-sets of all clients are linearizable.
//
// If records are missing, Claims and Fences report too much, never too little. So whoever collects
// the records must read the missing ones again.
package checkers
