package demo

import (
	"errors"
	"io/fs"
	"os/exec"
	"syscall"

	"github.com/regent/regent/manager/run/samehost"
)

// bind puts cmd into its own process group. So Ctrl-C at the terminal only reaches the demo. The
// kernel kills cmd when the demo dies.
func bind(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// kill kills one process, like kill -9.
func kill(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }

// killGroup kills a process and its whole group.
func killGroup(pid int) { _ = syscall.Kill(-pid, syscall.SIGKILL) } // it may have ended already

func terminate(pid int) error { return syscall.Kill(pid, syscall.SIGTERM) }

// gone reports whether a process has ended. Zombies count as ended.
func gone(pid int) bool {
	p, err := samehost.Find(pid)
	return errors.Is(err, fs.ErrNotExist) || err == nil && p.Gone()
}
