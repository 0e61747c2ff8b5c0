//go:build unix && !linux

package demo

import (
	"os/exec"
	"syscall"
)

// bind puts cmd into its own process group. So Ctrl-C at the terminal only reaches the demo.
func bind(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// kill kills one process, like kill -9.
func kill(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }

// killGroup kills a process and its whole group.
func killGroup(pid int) { _ = syscall.Kill(-pid, syscall.SIGKILL) } // it may have ended already

func terminate(pid int) error { return syscall.Kill(pid, syscall.SIGTERM) }

// gone reports whether a process has ended.
func gone(pid int) bool { return syscall.Kill(pid, 0) != nil }
