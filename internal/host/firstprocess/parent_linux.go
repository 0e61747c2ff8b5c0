package firstprocess

import (
	"errors"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

func init() {
	if os.Getpid() == 1 {
		noChild = becomeParent()
	}
}

// becomeParent returns only if it can't start the child.
func becomeParent() error {
	if isLibrary() {
		return errors.New("its Go code is a library of another program")
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	signals := make(chan os.Signal, 64)
	catch(signals)
	// The child inherits all open files. It gets its own process group, or a Ctrl-C would reach it twice.
	sys := &syscall.SysProcAttr{Setpgid: true}
	sys.Ctty, sys.Foreground = ownTerminal()
	child, err := syscall.ForkExec(program, os.Args, &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: sys})
	if err != nil {
		signal.Stop(signals)
		return err
	}
	go func() {
		for s := range signals {
			_ = unix.Kill(child, s.(syscall.Signal)) // fails only if the child has ended
		}
	}()
	os.Exit(reapUntilEndOf(child))
	return nil
}

func isLibrary() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-buildmode" && s.Value != "exe" && s.Value != "pie"
	})
}

// catch takes all signals that are meant for the program. An ignored signal stays ignored, so that the child inherits that.
func catch(signals chan<- os.Signal) {
	const lastSignal = 64
	own := []syscall.Signal{unix.SIGCHLD, unix.SIGURG, unix.SIGPIPE, unix.SIGTTIN, unix.SIGTTOU, unix.SIGTSTP}
	for s := syscall.Signal(1); s <= lastSignal; s++ {
		if !slices.Contains(own, s) && !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
}

// ownTerminal returns the terminal whose keys signal this process, as with "docker run -it".
func ownTerminal() (fd int, found bool) {
	for fd := range 3 {
		group, err := unix.IoctlGetUint32(fd, unix.TIOCGPGRP)
		if err == nil && int(group) == unix.Getpgrp() {
			return fd, true
		}
	}
	return 0, false
}

// reapUntilEndOf returns the exit code of the child, as a shell would.
func reapUntilEndOf(child int) int {
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, unix.WUNTRACED, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return 1
		case pid != child:
		case status.Exited():
			return status.ExitStatus()
		case status.Signaled():
			return 128 + int(status.Signal())
		case status.StopSignal() == unix.SIGTSTP: // after Ctrl-Z, no shell would continue it
			_ = unix.Kill(-child, unix.SIGCONT)
		}
	}
}
