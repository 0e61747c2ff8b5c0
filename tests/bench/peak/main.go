//go:build linux

// Peak runs a command, and prints its time in ns, its CPU time in ns and its peak memory in KiB to stderr.
// A test can't measure that peak itself, because the kernel counts the parent's memory at the fork.
//
//	peak COMMAND...
package main

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

func main() {
	cmd, begin := exec.Command(os.Args[1], os.Args[2:]...), time.Now()
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stdout
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	s := cmd.ProcessState
	fmt.Fprintf(os.Stderr, "%d %d %d\n", time.Since(begin), s.UserTime()+s.SystemTime(), s.SysUsage().(*syscall.Rusage).Maxrss)
}
