//go:build unix

package config

import (
	"syscall"
	"time"
)

// cpuTime returns the CPU time that this process has used outside of the kernel.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for bad arguments
	return time.Duration(usage.Utime.Nano())
}
