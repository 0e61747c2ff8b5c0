// Package machine decides what one node does. It is a pure state machine: Step takes events and
// returns actions.
//
//	m := machine.New(cfg, now)
//	for ev := range events {
//		perform(m.Step(now(), ev))
//		wakeAt(m.Wake())
//	}
//
// What the machine guarantees:
//
//   - Step accepts every event in every state, and never fails. An unexpected event changes
//     nothing.
//   - The machine has no clock, goroutine, I/O or randomness of its own. The same events at the
//     same instants give the same actions.
//   - It starts a distributed app only after the store has acknowledged this node's latest claim.
//   - It orders every instance to stop before any other node may treat the lease of its session as
//     over.
//
// What the caller must do:
//
//   - Take instants from a clock that never goes back and also counts while the host is suspended.
//   - Perform each action after Step has returned it. The order of the actions does not matter.
//   - Answer every action that has a request number or a run number with its event (see each
//     action). The answer may be late. After OutcomeUnknown, a second answer to the same request
//     may follow.
//   - Send exactly one Exited or StartFailed for each run, when all its processes are confirmed
//     gone.
//   - Send a Tick at Wake() or soon after.
//
// How it works inside: an event only updates what the machine knows (absorb). Then decide looks at
// everything known, and orders what is missing. So a lost, late or repeated event costs time, but
// never correctness. At most one write per cell is open at any time.
//
// Where to read:
//
//   - machine.go has Step and the order of the decisions. event.go, action.go and config.go have
//     what goes in and out.
//   - cell.go has what this node knows about one cell of the bucket, and how it writes one.
//     request.go follows each write until its outcome is known.
//   - app.go decides what to do about one app. Its parts are in record.go (what the app's record
//     says), epoch.go, call.go (what this node was told), takeover.go, able.go (failed starts),
//     claim.go, run.go (the instance), failover.go (the Timeout) and local.go (apps that are not
//     distributed).
//   - mayClaim in claim.go says whether this node may claim an app. place.go chooses among several
//     nodes that could run it. missing.go handles an app whose record is lost.
//   - session.go has this node's lease, and what happens when the store does not answer: fence kills
//     the apps in time.
//   - member.go has the other nodes and reads their heartbeats. beat.go makes this node's own.
//   - spec.go has the specification, and bucket.go finds out whether the store has lost data.
//   - status.go makes the status, and why.go the reasons that "regent why" shows.
//
// Words in the comments:
//
//   - A cell is one key of the bucket with its value. The record of an app is the cell app.APP.
//   - The picture is this node's copy of the bucket. It may be behind.
//   - An agent is one process of a node. A node that restarts has a new agent.
//   - S1 to S5, A0 to A11 and "rule 6" are explained in docs/dev/protocol.md, A-16 and B-4 in
//     docs/erlang/semantics.md.
package machine
