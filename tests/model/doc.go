// Package model explores every state that the protocol of docs/dev/protocol.md can reach within given
// bounds. A simulation tries many orders of events; a model tries all.
//
//	go test ./tests/model       the small models, a few seconds
//	make model                  all of them, a few minutes
//
// # What is modelled
//
// These models share the explorer in this package.
//
//   - Package lease has two nodes, a clock and one app. Requests are late or lost,
//     node processes stand still or die, and each node knows only what it read last. The model
//     shows why nobody can expire a session before its node has killed the app.
//   - Package witness has three models of a lease that outlasts a stalled store. One has the pulses, and witnesses
//     that change and restart. One has the wait after the loss of a bucket or of a session record.
//     The third has the short lease, which two witnesses end together.
//   - Package freeze has an owner that freezes its app at the deadline, and a standby. It shows when the app may thaw.
//   - Package ownership has up to three nodes and one app. It has the rows of
//     docs/dev/protocol.md: claims, releases and takeovers, starts and stops, proofs of death by
//     the warden, nodes that end and come back.
//   - Package local has two nodes, and a local app that becomes distributed.
//   - Package evidence has two nodes, and a record that loses its owner.
//   - Package cleanup has a node, its warden, and a group whose cleanups must end within the lease.
//
// Package singleton models another protocol, that of docs/dev/singleton.md. Its own comment says what it leaves out.
//
// The explorer visits each state and checks two things:
//
//   - No rule is broken. The first rule is that at most one instance of the app runs.
//   - The cluster is never stuck: from each state, steps without a fault, a lost message
//     or a command lead to a state in which the app runs where it should. The model does
//     not say how long that takes.
//
// A flaw is a wrong version of the protocol. The tests demand that each flaw breaks a
// rule or leaves the cluster stuck. So they show why the protocol is as it is, and that
// the models notice mistakes.
//
// Package voterchange is different: it runs the real policy/voters against a small model of JetStream.
//
// # What is left out, and why that is sound
//
// The lease model counts time in ticks. Any number of steps may happen between two ticks. Fence is the
// longest time that an app can run after its node has sent the last accepted renewal. Expire is the
// shortest time after which others act. The difference between the clocks is part of both numbers. A
// node process that was killed leaves nothing behind: how that is proved is part of the ownership
// model.
//
// The ownership model has no clock. The deadline of a session may pass at any moment,
// and others may expire the session only afterwards. The lease and witness models show that this
// order always holds.
//
// Revisions are not numbers. A write is accepted only if its record was not written
// since, and a revision never comes back. So it is enough to know whether a remembered
// revision is still the latest. Epochs are treated alike: an app runs by the latest claim
// or by an earlier one.
//
// Nodes of the ownership model always see the latest records. A node that decides by an
// old record would send a request that expects an old revision, and the store would refuse
// it. And a session that has ended stays ended, however late a node reads of it.
//
// These limits are real, so a fault beyond them is not found here:
//
//   - The number of nodes, faults, slow requests and commands is bounded.
//   - Each node has at most one request that it has given up, and one former node process whose
//     end is not proved yet.
//   - There is one app, or one group. No two nodes have the same name.
//   - The store loses nothing, except in package witness. There, the panel never changes.
//
// The simulation in tests/sim has larger clusters, several apps and a store that loses
// data.
//
// # How to read a trace
//
// A test that fails prints the shortest way to the broken rule, one step a line. The
// example of this package shows one. The nodes are n1, n2 and n3, and n1 is the best place
// for the app.
//
//   - "n1 claims the app": the store has accepted the claim. The answer is under way.
//   - "n1 learns that it owns the app": the answer has arrived.
//   - "n1 claims the app, but the request is slow": the store has not accepted it yet.
//   - "the outcome is unknown": the store may accept the request later, or never.
//
// If the cluster is stuck, the trace ends at the first state without a way back. Ask which
// node should act there, and which condition in its code forbids it.
package model
