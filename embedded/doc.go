// Package embedded runs a voter of the cluster's JetStream inside the regent binary: a nats-server
// with all settings that a cluster of nodes needs.
//
// What it guarantees:
//
//   - Only holders of the cookie can connect, as client or as voter. Both ports use mutual TLS 1.3
//     and accept only NATS users of the cookie's operator (package bus/cred).
//   - Each app has its own account, which has no access to the cluster's account. The server
//     creates the account at the first request for it (accounts.go). filter.go and allowed.go
//     close the ways out of an account that nats-server leaves open.
//   - An acknowledged write is on the disks of a majority (SyncAlways).
//   - If the voter that leads a stream is killed, writes work again within about half a second.
//     This needs the default raft timing (raft.go).
//   - A voter whose process dies disappears from [Server.Peers] within tens of milliseconds. A
//     voter that is paused or cut off disappears within two seconds. Neither proves that it is
//     dead.
//   - A data directory belongs to one process, one server name, one cluster and one mode
//     (standalone or clustered). Start refuses any other use before the server touches the data.
//     JetStream would delete the streams of a standalone server that becomes a cluster member.
//   - The server never exits the process, installs a signal handler or writes to the terminal. Its
//     log goes to slog.
//
// What it needs:
//
//   - At the first start all voters must be up at the same time: nats-server counts the vote of an
//     empty log only if every voter votes. Afterwards a majority is enough. [Server.WaitReady]
//     waits and names the missing voters.
//   - The same holds for each stream: a voter that has stored nothing of it is no part of its
//     majority. After creating a stream, wait until all its replicas are current. If the other
//     voters die earlier, the stream has no leader until one of them is back.
//   - All voters must have the same list of voters, with themselves in it. With one voter too many
//     in the list there is never a leader.
//   - The name of a voter must never change, because its raft peer id is a hash of the name.
//
// Nodes that are not voters run no server. This package creates no streams and moves no apps.
package embedded
