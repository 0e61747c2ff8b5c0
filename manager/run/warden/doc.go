// Package warden has the second process of a node. When the node's main process (the agent) dies or
// hangs, the warden kills the apps that are left, proves that they are gone, and reports it to the
// cluster. Then another node can take over before the lease ends.
//
// The warden is a child of the agent and runs the same program, in its own process session. A
// socket to the agent is its only input. It works like this:
//
//   - The warden knows every process group before the group executes its command. The agent's
//     [Client] is part of the ledger of package osproc, and its Add returns when the warden has
//     acknowledged the group.
//   - The warden knows until when the agent's apps may run. It acts when that deadline passes, or
//     when the socket ends without a goodbye.
//   - If there are cgroups, it stops the agent and kills all cgroups with one write.
//   - It sends SIGKILL to the agent, then to every group, and waits until all are confirmed gone.
//     It checks the agent by a pidfd and a group by its cgroup or the process table. A zombie
//     counts as gone. Only then does it certify the death through a [Certifier].
//   - It can kill without the network. It never certifies what it can't confirm.
//   - A kernel timer kills the agent at the deadline. Another one kills the warden if it still hangs
//     one lease later.
//
// The end of the socket does not prove that the agent is dead: the descriptor may have been closed
// or inherited. So the warden kills the agent, and kills it first. Otherwise the agent could renew
// its lease or start apps again.
//
// If a warden dies or stops answering, the agent starts another one. The new warden learns of all
// groups before any new group starts, and certifies nothing before that. The agent closes the old
// warden's socket only when the old warden is confirmed gone, because a warden takes a closed
// socket for the agent's end. While there is no warden, app starts wait for one renewal period.
// After that the node continues with only its lease and the kernel timer, and logs this. With
// [Options.Required] it refuses to start apps instead.
//
// The warden's arguments and environment have no secrets. Its credentials for the cluster come
// through the socket.
//
// This works only on Linux. Elsewhere [Start] returns nil, and the methods do nothing.
package warden
