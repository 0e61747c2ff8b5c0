//go:build linux

package chaos

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// thread is an OS thread in the namespaces of one host. Everything that it opens or starts belongs
// to that host. The thread must live as long as the host: when it ends, the kernel sends Pdeathsig
// to the processes that it started.
type thread struct {
	orders chan func()
	done   chan struct{}
}

// newThread makes a thread that enters the namespaces of a process. If pid is
// 0, the thread stays in the test's namespaces.
func newThread(pid int, namespaces ...string) (*thread, error) {
	t := &thread{make(chan func()), make(chan struct{})}
	entered := make(chan error, 1)
	go func() {
		defer close(t.done)
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		entered <- enter(pid, namespaces)
		for order := range t.orders {
			order()
		}
	}()
	if err := <-entered; err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func enter(pid int, namespaces []string) error {
	if pid == 0 {
		return nil
	}
	var fds []int
	for _, ns := range namespaces {
		fd, err := unix.Open(fmt.Sprintf("/proc/%d/ns/%s", pid, ns), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("namespace %s of process %d: %w", ns, pid, err)
		}
		defer func() { _ = unix.Close(fd) }()
		fds = append(fds, fd)
	}
	// A thread can enter a mount namespace only if it has its own working directory.
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return fmt.Errorf("unshare: %w", os.NewSyscallError("unshare", err))
	}
	for i, fd := range fds {
		if err := unix.Setns(fd, 0); err != nil {
			return fmt.Errorf("enter namespace %s of process %d: %w", namespaces[i], pid, err)
		}
	}
	return nil
}

// do runs f on the thread.
func (t *thread) do(f func()) {
	done := make(chan struct{})
	t.orders <- func() { defer close(done); f() }
	<-done
}

func (t *thread) close() {
	close(t.orders)
	<-t.done
}
