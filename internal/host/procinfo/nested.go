package procinfo

import (
	"os"
	"strconv"
	"strings"
)

// Depth returns in how many PID namespaces a process is. One in a container has a higher number than its host's.
// Unlike Namespace, it works for the processes of other users. 0: the process has ended.
func Depth(pid int) int {
	_, rest, _ := strings.Cut(read(procFile(pid, "status")), "\nNSpid:")
	line, _, _ := strings.Cut(rest, "\n")
	return len(strings.Fields(line))
}

// IsFedBy reports whether the standard input of a process is a socket, or a pipe that the other process has made for it.
func IsFedBy(pid, parent int) bool {
	input, _ := os.Readlink(procFile(pid, "fd/0"))
	if !strings.HasPrefix(input, "pipe:") {
		return strings.HasPrefix(input, "socket:")
	}
	open, _ := Descriptors(parent)
	for _, fd := range open {
		if file, _ := os.Readlink(procFile(parent, "fd/"+strconv.Itoa(fd))); fd != 0 && file == input {
			return true
		}
	}
	return false
}
