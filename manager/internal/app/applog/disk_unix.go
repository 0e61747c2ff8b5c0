//go:build linux || darwin || freebsd

package applog

import (
	"math"
	"syscall"
)

// diskSpace returns the free and total bytes. A disk of unknown size is treated as unlimited.
func diskSpace(dir string) (free, total int64) {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil || s.Blocks == 0 {
		return math.MaxInt64, math.MaxInt64
	}
	return int64(s.Bavail) * int64(s.Bsize), int64(s.Blocks) * int64(s.Bsize)
}
