//go:build !windows

package embeddedtest

import "syscall"

// limitFiles limits how many files this process may open. 0 means no change.
func limitFiles(n uint64) error {
	if n == 0 {
		return nil
	}
	l := syscall.Rlimit{Cur: n, Max: n}
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l)
}
