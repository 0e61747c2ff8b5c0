// Command regent runs nodes and controls them.
//
// newRoot in main.go lists all commands. The function that makes a command, such as newStart, has its
// flags, its help and the words that it prints. There are three ways to an answer:
//
//   - start, stop, takeover, permit and net send a request to nodes: see control.go and client.ask.
//   - status, nodes, apps and why print what a node knows: see client.status. The document, and the
//     words of why, come from package policy/status.
//   - events, verify, backup and restore read the records of the cluster in NATS: see store.go.
//
// connect.go finds the cluster and connects to it. login.go turns flags, environment, cookie files
// and contexts of the nats CLI into a login. exit.go has the exit codes. Only report prints errors:
// one line "regent: WHAT: WHY", and perhaps a line "hint: …".
//
// The commands node and erl read different flags into the same NodeOptions. runNode runs a node with
// them.
package main
