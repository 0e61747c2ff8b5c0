//go:build unix && !linux

package demo

import (
	"os/exec"
	"syscall"
)

// setProcessGroup puts cmd into its own process group. So Ctrl-C at the terminal only reaches the demo.
func setProcessGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// gone reports whether a process has ended.
func gone(pid int) bool { return syscall.Kill(pid, 0) != nil }
