package samehost

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// SocketFD is the descriptor on which a child of Reexec has the socket to its parent.
	SocketFD = 3

	// ParentVariable has the pid of the parent in the environment of such a child.
	ParentVariable = "REGENT_CHILD_OF"
)

// Reexec starts this program again in a new process session, under the given name and without
// arguments. It returns the child, the child's process group and a socket to the child. attr must have
// Sys and at least three Files; more files follow the socket. The child inherits no environment
// variable, so secrets reach it only through the socket.
func Reexec(name string, attr os.ProcAttr) (*os.Process, Group, *os.File, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, Group{}, nil, fmt.Errorf("create a socket for %s: %w", name, err)
	}
	_ = unix.SetNonblock(fds[0], true) // SetWriteDeadline works only on a non-blocking socket
	ours, theirs := os.NewFile(uintptr(fds[0]), name), os.NewFile(uintptr(fds[1]), name)
	defer func() { _ = theirs.Close() }()
	attr.Env = append(append(attr.Env, ProtectionEnv()...), ParentVariable+"="+strconv.Itoa(os.Getpid()))
	attr.Files = slices.Insert(attr.Files, SocketFD, theirs)
	attr.Sys.Setsid = true
	// Don't use the program's path: an upgrade may have put another version there.
	child, err := StartProcess("/proc/self/exe", []string{name}, &attr)
	if err == nil {
		var leader Process
		if leader, err = Find(child.Pid); err == nil {
			return child, Group{PGID: leader.PID, StartTime: leader.StartTime}, ours, nil
		}
		_ = child.Kill()
		_, _ = child.Wait()
	}
	_ = ours.Close()
	return nil, Group{}, nil, fmt.Errorf("start a process: %w", err)
}

// StartedAs reports whether Reexec started this process with this name, and returns the parent's pid.
// If so, it also sets the name that ps and top show, which would be "exe".
func StartedAs(name string) (parent int, ok bool) {
	parent, err := strconv.Atoi(os.Getenv(ParentVariable))
	if ok = err == nil && slices.Equal(os.Args, []string{name}); ok {
		inheritProtection()
		// The capital letter keeps "pkill -9 regent" from killing the processes that must outlive the node.
		_ = os.WriteFile("/proc/self/comm", []byte(strings.ToUpper(name[:1])+name[1:]), 0)
	}
	return parent, ok
}
