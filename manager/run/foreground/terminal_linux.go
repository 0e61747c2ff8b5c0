package foreground

import (
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal moves the controlling terminal between the process groups of the candidate and the command. The
// command needs a group of its own, so that the kernel can kill it. A nil terminal does nothing.
type terminal struct {
	fd        int
	candidate int // the candidate's process group
}

func openTerminal() *terminal {
	group, noGroup := unix.Getpgid(os.Getppid())
	fd, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil || noGroup != nil {
		return nil
	}
	return &terminal{fd, group}
}

func (t *terminal) foreground() int {
	group, _ := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	return int(int32(group))
}

// giveAtStart makes the command start in the foreground. In a pipeline, another program such as a pager may need
// the terminal. There the command gets the terminal only when it uses it.
func (t *terminal) giveAtStart(attr *syscall.SysProcAttr) {
	isTerminal := func(fd int) bool {
		_, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
		return err == nil
	}
	if t != nil && t.foreground() == t.candidate && isTerminal(0) && isTerminal(1) {
		attr.Foreground, attr.Ctty = true, t.fd
	}
}

// give moves the terminal to the command if the candidate has it. It reports whether it has done so.
func (t *terminal) give(command int) bool {
	return t != nil && t.foreground() == t.candidate && unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, command) == nil
}

// takeBack returns the terminal to the candidate if the command has it, or a group that is gone.
func (t *terminal) takeBack(command int) {
	if t == nil {
		return
	}
	if group := t.foreground(); group == command || unix.Kill(-group, 0) == unix.ESRCH {
		signal.Ignore(unix.SIGTTOU) // the warden is in the background
		_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, t.candidate)
	}
}
