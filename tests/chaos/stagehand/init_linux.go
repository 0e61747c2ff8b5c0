package main

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// runInit is the first process of a PID namespace. It mounts /proc for the namespace, reports that
// it is ready, and ends together with the test. Then the kernel kills everything else on the host.
func runInit() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("private mounts: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	signal.Ignore(syscall.SIGCHLD) // makes the kernel reap orphaned processes
	return hold()
}

// hold blocks until standard input is closed, to keep this process's namespaces
// alive.
func hold() error {
	if _, err := fmt.Println("ready"); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}
