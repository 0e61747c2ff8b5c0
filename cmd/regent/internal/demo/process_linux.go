package demo

import (
	"errors"
	"io/fs"
	"os/exec"
	"syscall"

	"github.com/regent/regent/manager/local/samehost"
)

// setProcessGroup puts cmd into its own process group. So Ctrl-C at the terminal only reaches the demo. The
// kernel kills cmd when the demo dies.
func setProcessGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// gone reports whether a process has ended. Zombies count as ended.
func gone(pid int) bool {
	p, err := samehost.Find(pid)
	return errors.Is(err, fs.ErrNotExist) || err == nil && p.Gone()
}
