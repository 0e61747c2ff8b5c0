package samehost

import "runtime/debug"

// Shrink gives back the memory that this process needed only to start: its garbage, and the pages of its program.
func Shrink() {
	debug.FreeOSMemory()
	ReleaseProgramPages()
}
