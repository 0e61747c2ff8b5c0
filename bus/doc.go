// Package bus connects a node to NATS. It holds the connection, the names of the subjects, the
// heartbeats, and the question whether another node still answers.
//
// Core NATS may lose any message. So a heartbeat, a missing heartbeat and an answer of Probe are
// only hints. They never decide who owns an app: package kv does that, by compare-and-set in the
// bucket. Package kv uses the connection of this package.
//
// beat.go has the format of a heartbeat, and beats.go sends and receives them. Package policy/machine
// (member.go) reads them.
//
// # What this package promises
//
//   - Two clusters never share a subject. [Cluster] and [Subject] are the only place that builds
//     and parses subjects.
//   - [Dial] tells whether the servers refuse us ([ErrRefused]: credentials or TLS) or can't be
//     reached ([ErrUnreachable]). Later the connection reconnects for ever, and [Events] report
//     each change.
//   - Every attempt to connect asks for the current key ([Options.Key]). So Redial is enough to
//     change the key.
//   - Nothing is sent late. Without a connection, publishing fails at once; no buffer is flushed
//     after a reconnect. A write that the caller has given up must not happen half a minute later.
//   - No message can stop the receiver. Unreadable messages are counted ([Stats]), logged at a
//     limited rate and dropped.
//
// # What the caller must do
//
//   - The callback of [Bus.SubscribeBeats] runs on its own goroutine and must return soon. While it
//     blocks, heartbeats queue up to a limit; further ones are dropped and counted.
//   - The callbacks of [Events] run one after the other. They must not block and must not close the
//     connection.
package bus
