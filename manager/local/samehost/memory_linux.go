package samehost

import (
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// ReleaseProgramPages unmaps the read-only pages of this program, because a process needs most of them only to start.
// The kernel maps a page again when the process uses it. A failure only costs memory.
func ReleaseProgramPages() {
	for _, m := range procinfo.UnchangedProgram() {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.Begin, m.End-m.Begin, unix.MADV_DONTNEED)
	}
}
