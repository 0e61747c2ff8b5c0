//go:build !windows

package embeddedtest

import (
	"syscall"

	"github.com/regent/regent/tests/kit/wait"
)

// Pause stops member i with SIGSTOP. It waits for that, because on a busy machine some threads work on after the signal.
func (c *Cluster) Pause(i int) {
	c.t.Helper()
	c.signal(i, syscall.SIGSTOP)
	wait.For(c.t, "the member has stopped", func() bool {
		var status syscall.WaitStatus
		pid, _ := syscall.Wait4(c.PID(i), &status, syscall.WUNTRACED|syscall.WNOHANG, nil)
		return pid > 0 && !status.Exited() && !status.Signaled()
	})
}

// Resume lets a paused member continue.
func (c *Cluster) Resume(i int) { c.signal(i, syscall.SIGCONT) }

func (c *Cluster) signal(i int, sig syscall.Signal) {
	c.t.Helper()
	p := c.running(i)
	if err := p.cmd.Process.Signal(sig); err != nil {
		c.t.Fatalf("%v to %s: %v", sig, p.config.Name, err)
	}
}
