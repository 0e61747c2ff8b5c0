//go:build unix

package notify

import (
	"os/exec"
	"syscall"
)

// killGroupOnCancel also ends the children of a script that hangs.
func killGroupOnCancel(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
