package procinfo

import "hash/fnv"

// This file knows the processes of a job's run that its first process does not wait for: those that a login has moved
// to another cgroup, and agents that stay behind.

// Mark tells the processes of a job from all others. "su -" and "runuser -l" give a process another cgroup, user, session,
// environment and limits, and it may lose its parent and its files. But every process inherits its timer slack, and nothing
// resets that. So the mark is a timer slack, in nanoseconds: an odd one between the default of 50 µs and 2 ms.
type Mark int

// MarkOf returns the mark of a command's job, or of a unit.
func MarkOf(name string) Mark {
	h := fnv.New32a()
	_, _ = h.Write([]byte(name))
	return Mark(50_001 + 2*(h.Sum32()%975_000))
}
