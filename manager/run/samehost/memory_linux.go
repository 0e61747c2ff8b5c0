package samehost

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// ReleaseProgramPages unmaps the read-only pages of this program, because a process needs most of them only to start.
// The kernel maps a page again when the process uses it. A failure only costs memory.
func ReleaseProgramPages() {
	exe, _ := os.Readlink("/proc/self/exe")
	mappings, _ := os.ReadFile("/proc/self/smaps")
	var begin, end uintptr
	var readOnly bool
	for line := range strings.Lines(string(mappings)) {
		// Each mapping begins with a line like this: 00401000-00cb5000 r-xp 00001000 fe:00 1234 /usr/bin/regent
		switch fields := strings.Fields(line); {
		case len(fields) > 1 && !strings.HasSuffix(fields[0], ":"):
			_, err := fmt.Sscanf(fields[0], "%x-%x", &begin, &end)
			readOnly = err == nil && strings.HasPrefix(fields[1], "r-") && slices.Contains(fields, exe)
		case len(fields) > 1 && (fields[0] == "Anonymous:" || fields[0] == "Swap:") && fields[1] != "0":
			readOnly = false // the loader has changed some pages, and these changes would be lost
		case readOnly && strings.HasPrefix(line, "VmFlags:"): // the last line of a mapping
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, begin, end-begin, unix.MADV_DONTNEED)
		}
	}
}
