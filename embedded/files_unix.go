//go:build !windows

package embedded

import "syscall"

// filesMax returns how many files and connections this process may have open, or 0 if that is
// unknown.
func filesMax() uint64 {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return 0
	}
	return uint64(l.Cur)
}
