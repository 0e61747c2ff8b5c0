//go:build unix

package private

import (
	"io/fs"
	"syscall"
)

// hasOwner says whether a file's owner and mode mean anything on this system.
const hasOwner = true

func owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

func group(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Gid) }
