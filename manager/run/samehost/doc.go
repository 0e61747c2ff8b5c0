// Package samehost proves that processes of this host are gone, and kills what a dead node has left
// behind.
//
// When a node's process is killed, its lease still runs, and other nodes must wait for its end.
// They need not wait if somebody proves that the node and everything it started are gone. Another
// regent process on the same host can prove this, because it sees the same process table.
//
// "The same host" means the same machine-id, boot-id and PID namespace ([Host]). Containers may
// share the first two, and from another PID namespace a living process looks absent. The proof also
// needs the same user and a /proc that hides no processes. If any of this is missing, there is no
// proof ([ErrNoProof]), and the lease decides. Only Linux has this proof.
//
// Pids are reused, so a process is identified by pid and start time. A process group can't be
// mistaken either: Linux does not give a number to a new process while a group of that number has
// members. So if the recorded leader's pid belongs to a process with another start time, the
// recorded group is gone. A zombie counts as gone, because it executes nothing. One exception is a
// leader whose other threads still run.
//
// The groups file ([Groups]) lists the groups that a node has started. The node writes one line
// before each exec and another when the group is confirmed gone. A file that can't be read
// completely proves nothing.
//
// Three kinds of processes kill what a dead agent has left:
//
//   - another node of the host ([KillLeftovers])
//   - the next run of the same node ([KillPreviousRun])
//   - a process of the dead agent that is still running ([KillAppsOfDeadParent])
//
// A record or a file alone is never a reason to kill. A forged record could otherwise kill the apps
// of a living node. So the groups file must be one that only this user can have written (package
// private). Its name must be the agent's nonce, and it must name the same agent as the record. Then
// the pid and start time in the file prove that a node started the process. A cgroup in the file
// must be one that this agent has made.
//
// Two cases are not covered:
//
//   - processes that left their group (setsid), if the node could not give each app a cgroup
//   - two copies of a virtual machine that were resumed from the same memory image, because nothing
//     on the host tells them apart
package samehost
