// Package lastresort makes the kernel kill this process at a deadline.
//
// An agent stops its apps itself when its lease runs out. It can't do this while it is stopped
// (SIGSTOP), swapped out or gets no CPU time. Its apps would then still run when another node
// starts them.
//
// So the agent sets a kernel timer in advance, which sends SIGKILL to the agent. This ends even a
// stopped process. The apps die with the agent (PR_SET_PDEATHSIG). The timer uses CLOCK_BOOTTIME,
// which also counts while the machine is suspended.
//
// This works only on Linux. Elsewhere New returns nil, and the methods do nothing: only the lease
// limits how long the apps run.
package lastresort
