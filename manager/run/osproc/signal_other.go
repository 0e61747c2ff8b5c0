//go:build !unix

package osproc

import "syscall"

// Signal always returns SIGKILL, because every stop is a kill on this system.
func Signal(string) (syscall.Signal, error) { return syscall.SIGKILL, nil }
