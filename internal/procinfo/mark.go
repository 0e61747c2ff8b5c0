package procinfo

import "hash/fnv"

// Mark tells the processes of an app from all others. "su -" and "runuser -l" give a process another cgroup, user, session,
// environment and limits, and it may lose its parent and its files. But every process inherits its timer slack, and no login
// resets that. So the mark is a timer slack, in nanoseconds. 0 is no mark.
type Mark int

// Marks are odd, because programs choose round numbers. They are just below the default of 50 µs, so no timer of an app is
// later than without regent.
const firstMark, markCount = 30_001, 10_000

// MarkOf returns the mark that a cgroup gets unless another one has it.
func MarkOf(cgroup string) Mark {
	h := fnv.New32a()
	_, _ = h.Write([]byte(cgroup))
	return Mark(firstMark + 2*(h.Sum32()%markCount))
}

func (m Mark) next() Mark { return firstMark + (m-firstMark+2)%(2*markCount) }
