// Package policy defines regent's terms and the rules that decide which node runs an app.
//
// It has
//   - names: App, Epoch, Session, Revision;
//   - the specification of a distributed app: Spec;
//   - the records that the cluster shares: AppRecord, SessionRecord, Cell;
//   - how long a lease is, and why: Lease;
//   - the only proof that a session has ended: Slot.Ended;
//   - the choice among several nodes, also of the same priority: Place.
//
// This package has no clock, no state and no I/O. Package policy/machine applies these rules over
// time. Package kv stores the records as JSON in a JetStream bucket.
package policy
