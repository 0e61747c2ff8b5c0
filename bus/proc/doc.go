// Package proc provides Erlang's processes and messages between the nodes of a cluster: spawn,
// send, call, link, monitor, exit, names and groups.
//
// A [System] is one run of one node. A process is a function on its own goroutine, with a mailbox
// and a [PID]. Systems exchange frames over a [Transport], such as core NATS.
//
// Messages need no quorum, and never decide which node runs an app. Values travel as JSON, and [Raw] as
// bytes. Options.Codecs adds other formats.
//
// # Erlang's names
//
//	self(), node()                    Self.PID, System.Node; a PID is never used twice
//	spawn, spawn_link, spawn_monitor  Spawn, with Linked or Monitored
//	Pid ! M, {Name, Node} ! M         Send to a PID, Name or Global
//	receive                           Receive, ReceiveIf; a context replaces "after"
//	gen_server:call, erpc:call        Call with Request.Reply, Apply
//	an application's processes        Scope; an app gets one as Start.Processes
//	link, unlink, exit/2, trap_exit   Link, Unlink, Exit, TrapExit
//	monitor, demonitor, 'DOWN'        Monitor, Demonitor, Down
//	register, whereis, global         Register, Whereis, RegisterGlobal, WhereisGlobal
//	pg                                Join, Leave, Members, LocalMembers, MonitorGroup
//	nodes/1, monitor_nodes/2          Nodes, MonitorNodes
//	net_kernel                        Connect, Disconnect, Allow, Allowed, SetTickTime
//	erlang:set_cookie/2               Node.SetCookie of package manager
//
// # What is promised
//
//   - Messages from one process to another arrive in order, and at most once.
//   - A restarted node gets no messages for its earlier run. Once other nodes hear it, they drop all
//     messages from that run.
//   - If a frame is lost, the connection ends, and all links, monitors and calls over it end with
//     [NoConnection]. The next message makes a new connection.
//   - A node is down after 750 ms without heartbeats, or at once if the servers know that it is gone.
//     A lost message is noticed within the tick time: 2 s, or net_ticktime of the configuration.
//   - Nodes that see each other agree on the members of a group, also after a partition. Members on a
//     node that is down are removed.
//
// Send does not say whether the process exists or has read the message: use Call. After NoConnection,
// the process may still be alive. After [ErrNoConnection] or a timeout, a call may still have run.
//
// # Nodes
//
// A hidden node is connected only to the nodes that it talks to, and both ends see each other as hidden.
// It joins no group and no barrier, and runs no distributed app. Commands such as "regent rpc" are hidden nodes.
//
// With the key "cookies" of the configuration, a node can talk to a node of another cluster. The other side
// needs no setting. Only its owner may read that cookie's file. Apps never move between clusters.
//
// # Global names
//
// A global name is a record in the store, so it needs a quorum. Another process can take the name when the
// holder has ended, or its node is proved dead. A silent node keeps its names. Each registration gets a higher
// epoch: send it with every write to another system, and let that system refuse lower epochs.
//
// # Limits
//
//	one message                 the NATS server's limit, 1 MiB by default; then ErrTooLarge
//	unacknowledged, per node    16,384 messages or 8 MiB; then the sender waits
//	a mailbox                   10,000 messages or 64 MiB; see Mailbox. A dropped call gets ErrMailboxFull
//	processes of a node         262,144; then system_limit
//	groups of a node            65,536, with 4096 members each
//	global names ever used      about 20,000, so reuse names
//	time to connect             3 s; then ErrNoConnection
//
// While a mailbox is more than half full, senders on other nodes slow down to the speed of its reader, unless
// it reads nothing for 50 ms. Several nodes together can still fill it. A flood never costs a node its lease.
//
// This package is meant for users.
package proc
