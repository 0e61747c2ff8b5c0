//go:build !windows

package listener

import (
	"math"
	"syscall"
)

// MaxOpenFiles returns how many files and connections this process may have open.
func MaxOpenFiles() uint64 {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return math.MaxUint64
	}
	return uint64(l.Cur)
}
