// Package osproc runs apps that are commands of the operating system.
//
// A [Runner] starts its command in a new process group and ends the whole group with it. An
// instance is done when every process of the group is confirmed gone, not only the first. A program
// that uses a Runner must call [Main] first.
//
// On Linux:
//
//   - The group is in the [Ledger] before the command is executed. The child first runs this same
//     program ([Main]). It waits on a pipe until the ledger has the group and the pipe delivers the
//     command. If this process dies before, the pipe closes and the child ends too. A [Pool] has
//     such children ready, so that a start need not wait for a new process.
//   - The kernel kills the command when this process dies (PR_SET_PDEATHSIG). In fact it does so
//     when the thread that started the child ends. So the goroutine that starts a child keeps its
//     thread locked until the child is gone. Processes that the command has started do not get this
//     signal.
//   - If this process dies, the children that still wait in the Pool kill everything that the
//     groups file names, and exit. A start never takes the last waiting child before there is
//     another one. So one child always waits while a command runs, unless the system can't start a
//     process.
//   - If the waiting children are killed together with this process and its warden, processes that
//     the commands have started continue to run. Somebody else who reads the groups file then kills
//     them: the next run of the node, or another node of the same host.
//   - A command may run as another user. The kernel forgets the death signal when a process changes
//     its user. So the child changes its user first, then asks for the signal, then executes the
//     command.
//   - The first process of the group stays a zombie until the rest of the group is gone. So no
//     signal can hit another group with the same number.
//   - When the command ends by itself, the rest of its group is killed at once. After a stop, the
//     rest has until the stop timeout, because the stop signal was sent to the whole group.
//
// A process that leaves the group (setsid, as daemons do) is ended with the app only if the app has
// a cgroup ([Cgroups]). Without cgroups, use the command's option to stay in the foreground.
//
// On other systems the command starts at once and the kernel does not kill it. Only the lease
// limits how long it may run after this process has died. On Windows only the first process is
// known, and every stop is a kill.
//
// A command's environment has this process's variables without secrets, then the app's own
// variables, then the variables REGENT_*. The secret NATS credentials are files in a separate
// directory for each start. It exists before the command starts and is removed when the group is
// gone.
package osproc
