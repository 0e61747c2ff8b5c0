// Package kv keeps the cluster's records in a JetStream KV bucket.
//
// # Writing
//
// [Store.CAS] changes one cell by compare-and-set. It reports one of three outcomes:
//
//   - OK: the write was applied.
//   - Refused: the write was not applied and never will be.
//   - Unknown: the write may have been applied, or may still be. One CAS that timed out was applied
//     seconds later.
//
// After Unknown the caller may repeat the identical [policy.Write] within two minutes. It then gets
// the revision of the first write. The server recognizes the repetition by the message id. A stream
// with one replica refuses the repetition instead; CAS then reads the first write.
//
// A refusal by one server does not prove that a write failed. When a leader that was cut off comes
// back, two leaders may answer for a moment. One refuses the write, because it does not have the
// expected revision yet, and the other applies it. So CAS reports Refused only if another write has
// made a later revision. Until then CAS sends the same message again, and in the end it reports
// Unknown.
//
// # Reading
//
// [Store.Read] asks the leader of the bucket's stream. The answer may be old: a leader that was cut
// off needs up to 10 s (with the default timers) to notice. Only an acknowledged CAS proves the
// present state. Direct gets are never used and the bucket forbids them, because any replica
// answers them.
//
// [Store.Watch] delivers a snapshot of all cells, then every change without a gap. The bucket's
// stream republishes each stored message to a core NATS subject. Watch first subscribes to that
// subject, then loads the snapshot through the leader, then expects stream sequences without a
// hole. After a hole, a reconnect or a lasting difference from the leader, Watch delivers a View
// with Lost, then a new snapshot. If a key changed several times before a snapshot, only its last
// state appears. Watch does not use KeyValue.Watch: its JetStream consumer is silent for 10 to 18 s
// when its server dies.
//
// [Ledger] keeps the history of transitions for people, in a separate stream. No decision uses it.
//
// # Rules for callers
//
// Use a message id for one request only. A context limits every call. The connection reconnects by
// itself, without end. While it is down, calls fail at once with [ErrDisconnected], so a caller
// that retries must pause between calls.
//
// # What is stored
//
// The bucket is regent_CLUSTER (stream KV_regent_CLUSTER). It keeps ten revisions of each key.
// Values are JSON. The keys:
//
//   - app.APP and node.NODE are cells. node.Token encodes the names.
//   - identity is written once, and written again if it is damaged. Together with the creation time
//     of the stream it tells this bucket from another one of the same name.
//   - probe is overwritten by [Store.Probe].
//   - Other keys belong to other parts of regent.
//
// Every record is republished as regent.CLUSTER.kv.KEY. This package never deletes cells. A cell
// that somebody deleted by hand, or that holds no record, is read as damaged, with the reason.
package kv
