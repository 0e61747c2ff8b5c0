// Package logins keeps work with its app. At "su -", "runuser -l" or "sudo -i", logind moves the process into the cgroup of a new
// login. If that process has the Mark of an app, the whole login belongs to the app:
//
//   - The node moves its processes back, so that limits, freezes and pauses reach them: Follow.
//   - Each kill and each proof also covers the logins that have not been emptied yet: Kill and Processes.
package logins

// Mark tells the processes of an app from all others. "su -" and "runuser -l" give a process another cgroup, user, session,
// environment and limits, and it may lose its parent and its files. But every process inherits its timer slack, and no login
// resets that. So the mark is a timer slack, in nanoseconds. 0 is no mark.
type Mark int
