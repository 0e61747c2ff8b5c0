// Package proc provides Erlang's processes and messages between the nodes of a cluster: spawn,
// send, call, link, monitor, exit, names and groups.
//
// A [System] is one run of one node, from its start to its end. A process is a function on its own
// goroutine, with a mailbox and a [PID]. [System.Handle] registers functions by name, so that other
// nodes can spawn them. Systems exchange frames over a [Transport], which may lose, delay, repeat
// and reorder them. Core NATS is such a transport (package bus).
//
// # What this package promises
//
//   - Order: messages from one process to another arrive in the order in which they were sent.
//   - At most once: no message arrives twice.
//   - No messages for an earlier run of a node. A PID names the run ([RunID]) of its node. Each
//     connection belongs to two runs, and frames of other runs are dropped.
//   - No silent loss. Two connected nodes number their frames. If a number is missing, the
//     connection ends, as when a TCP connection of Erlang ends. Processes with a link, a monitor or
//     a call over this connection are told noconnection. If the last frame was lost, the sender
//     notices within the tick time, because it asks for the latest number. The next message makes a
//     new connection. Of the messages sent before, the first ones may have arrived, never later
//     ones without them.
//   - Limited memory: senders wait while too many frames are unacknowledged. Mailboxes have a
//     limit, and a policy for messages that don't fit.
//
// # What this package does not promise
//
//   - That a process has read a message. Use Call, which waits for an answer.
//   - That a message to a name or PID without a process is reported. It is dropped, as in Erlang. A
//     monitor, a link and a call report noproc.
//   - That a function returns when its process is told to end, because a goroutine can't be killed.
//     For all others the process is gone at once. Its context ends, and its function must return.
//
// # What the caller must do
//
//   - Call [System.Receive] with every frame, one after the other, in the order of the transport.
//   - Call [System.Heard] and [System.Lost] with news about other nodes.
//   - Keep [System.Run] running as long as the node runs.
package proc
