package firstprocess

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// Main does nothing unless this is process 1. That process starts the program again, and never returns. It stays as a small
// parent, as with "docker run --init": it passes signals on, reaps orphans, and exits with the child's code.
// If the child can't start, Main returns, and the program goes on as process 1.
func Main() {
	if os.Getpid() != 1 {
		tellParent()
		return
	}
	program, err := os.Executable()
	if err != nil {
		return
	}
	var arrival [2]int // the child inherits this pipe
	if unix.Pipe(arrival[:]) != nil {
		return
	}
	unix.CloseOnExec(arrival[0])
	env := append(os.Environ(), fmt.Sprint(arrivalVariable, "=", arrival[1]))
	signals := make(chan os.Signal, 64)
	catch(signals)
	// The child inherits all open files. It gets its own process group, or a Ctrl-C would reach it twice.
	sys := &syscall.SysProcAttr{Setpgid: true}
	sys.Ctty, sys.Foreground = ownTerminal()
	child, err := syscall.ForkExec(program, os.Args, &syscall.ProcAttr{Env: env, Files: []uintptr{0, 1, 2}, Sys: sys})
	_ = unix.Close(arrival[1]) // Linux frees a descriptor in any case
	if err != nil {
		_ = unix.Close(arrival[0])
		signal.Stop(signals)
		return
	}
	go awaitArrival(arrival[0])
	go func() {
		for s := range signals {
			_ = unix.Kill(child, s.(syscall.Signal)) // fails only if the child has ended
		}
	}()
	code := reapUntilEndOf(child)
	awaitNodes()
	os.Exit(code)
}

// arrivalVariable names the descriptor on which the child says that it has reached Main.
const arrivalVariable = "REGENT_ARRIVAL_FD"

// arrivalMax is a variable for the test.
var arrivalMax = 10 * time.Second

func tellParent() {
	fd, err := strconv.Atoi(os.Getenv(arrivalVariable))
	if err != nil || os.Getppid() != 1 {
		return
	}
	_ = os.Unsetenv(arrivalVariable) // the name is valid
	_, _ = unix.Write(fd, []byte{0}) // without it, the parent only prints a line
	_ = unix.Close(fd)
}

// awaitArrival explains a child that hangs before main. Process 1 keeps all that its packages have opened, such as a lock.
func awaitArrival(fd int) {
	warning := time.AfterFunc(arrivalMax, func() {
		fmt.Fprintf(os.Stderr, "regent: Main has started this program again, and that copy has not reached main within %v. "+
			"A package may wait for a lock or a file when it is initialized a second time. Open that file in main, or remove the call of Main\n", arrivalMax)
	})
	_, _ = os.NewFile(uintptr(fd), "arrival").Read(make([]byte, 1)) // an error means that the child has ended
	warning.Stop()
}

// NodeName is what ps calls the node of a Go program.
const NodeName = "Regent-peer"

// OrphanMax is how long the node of a Go program may live after that program, to tell the other nodes of its end.
const OrphanMax = 3 * time.Second

// awaitNodes gives such nodes that time, because the kernel kills them with process 1.
func awaitNodes() {
	giveUp := time.Now().Add(OrphanMax)
	pids, _ := procinfo.All()
	for _, pid := range pids {
		if procinfo.Name(pid) != NodeName {
			continue
		}
		for time.Now().Before(giveUp) {
			if ended, err := unix.Wait4(pid, nil, unix.WNOHANG, nil); ended != 0 || err != nil {
				break
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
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
