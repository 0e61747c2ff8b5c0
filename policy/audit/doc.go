// Package audit searches the history of a cluster for things that must never happen: two instances
// of one app at once, one epoch with two owners, epochs that go back, or an instance without a
// claim. It does no I/O and has no clock.
//
// # How it compares events
//
// Each event names the node process that wrote it and has a number within that process. So the
// package knows which events are missing, and concludes nothing from silence. It compares events
//   - of one process by their numbers;
//   - of several processes with one clock (one boot of one host) by that clock, to the nanosecond;
//   - of different clocks by the time of day. Hosts may set that wrongly, so a difference counts
//     only if it is larger than Options.Skew, and the finding says so.
//
// An instance begins with the order to start it, and ends when all its processes are confirmed
// gone. So instances that really overlap also overlap in the history. A proof of death counts from
// the moment at which it was sent.
//
// # What it does not prove
//
// It can't see a process that nobody recorded, an event that was lost, or a host whose clock is
// wrong. The report says what could not be judged, and why. If there are no findings and no gaps,
// the recorded history never had two owners at a time.
package audit
