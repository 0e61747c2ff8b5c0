package procinfo

// Mark tells the processes of an app from all others. "su -" and "runuser -l" give a process another cgroup, user, session,
// environment and limits, and it may lose its parent and its files. But every process inherits its timer slack, and no login
// resets that. So the mark is a timer slack, in nanoseconds. 0 is no mark.
type Mark int
