package foreground

import (
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
	"unsafe"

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

// onCtrlZ calls handle for each SIGTSTP, if this process has a terminal.
func onCtrlZ(handle func()) {
	t := openTerminal()
	if t == nil {
		return
	}
	_ = unix.Close(t.fd)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGTSTP)
	go func() {
		for range signals {
			handle()
		}
	}()
}

// EndAsCtrlC ends this process with SIGINT, if a shell has started it in a terminal. An exit code is not enough: a
// shell would continue with the next line of its script.
func EndAsCtrlC(r Result) {
	t := openTerminal()
	if session, _ := unix.Getsid(0); t == nil || session == os.Getpid() || t.foreground() != unix.Getpgrp() || signal.Ignored(unix.SIGINT) {
		return
	}
	if r.TookCtrlC {
		stop(0, unix.SIGINT)
	}
	stop(os.Getpid(), unix.SIGINT)
}

var stopping sync.Mutex

// stop sends a signal with its default action to this process, or to its group if pid is 0. It returns when this process continues.
func stop(pid int, s syscall.Signal) {
	stopping.Lock()
	defer stopping.Unlock()
	// Package signal can't restore the default action of SIGTSTP. A struct sigaction of zeros does that.
	var byDefault, old [8]uint64
	setAction := func(action, old *[8]uint64) {
		const sigsetSize = 8
		_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(s), uintptr(unsafe.Pointer(action)), uintptr(unsafe.Pointer(old)), sigsetSize, 0, 0)
	}
	setAction(&byDefault, &old)
	_ = unix.Kill(pid, s)
	time.Sleep(100 * time.Millisecond) // the signal needs a moment; without a shell, the kernel drops it
	setAction(&old, nil)
}
