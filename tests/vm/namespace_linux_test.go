package vm

import (
	"bytes"
	"net"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// namespace is a thread with a network and a host name of its own. That network has no way out.
type namespace struct{ calls chan func() }

func newNamespace(t *testing.T, hostname string) namespace {
	t.Helper()
	n := namespace{make(chan func())}
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		for call := range n.calls {
			call()
		}
	}()
	t.Cleanup(func() { close(n.calls) })
	must(t, n.do(func() error { return syscall.Unshare(syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS) }))
	must(t, n.do(func() error { return syscall.Sethostname([]byte(hostname)) }))
	return n
}

func (n namespace) do(f func() error) error {
	result := make(chan error)
	n.calls <- func() { result <- f() }
	return <-result
}

// start starts a process in the namespace. The kernel kills it when the test ends, also after a panic.
func (n namespace) start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return n.do(cmd.Start)
}

func (n namespace) output(cmd *exec.Cmd) (string, error) {
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	if err := n.start(cmd); err != nil {
		return "", err
	}
	err := cmd.Wait()
	return out.String(), err
}

func (n namespace) dial(address string) (conn *net.TCPConn, err error) {
	err = n.do(func() error {
		c, err := net.DialTimeout("tcp", address, 10*time.Second)
		conn, _ = c.(*net.TCPConn)
		return err
	})
	return conn, err
}
