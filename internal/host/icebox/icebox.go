// Package icebox freezes processes, so that nobody thaws them by accident. It needs Linux 5.2.
//
// Two locks hold each process:
//
//  1. Its cgroup is frozen. That is always a cgroup of regent's own, because systemd and Docker thaw theirs for a stop.
//  2. Each thread has a pending SIGSTOP. If somebody thaws the cgroup, the thread stops before its next instruction.
//
// Check finds a lock that is open, and the caller then kills the processes. SIGKILL needs no thaw.
package icebox
