//go:build linux

package chaos

import (
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// needForExample fails if the machine lacks something. A skip would hide that in CI.
func needForExample(t *testing.T, programs ...string) {
	t.Helper()
	if !*examples {
		t.Skip("SKIPPED: needs root and other programs: make examples")
	}
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			t.Fatalf("%s is missing. Run: apt-get install redis-server busybox", name)
		}
	}
	if err := able(); err != nil {
		t.Fatal(err)
	}
	need(t)
	t.Parallel() // only now: two calls of able would collide
}

// repeat calls f in the background until the test ends.
func repeat(t *testing.T, pause time.Duration, f func()) {
	var done sync.WaitGroup
	done.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(pause) {
			f()
		}
	})
	t.Cleanup(done.Wait)
}

// dialerOn returns a dialer for a client on a host.
func (c *cluster) dialerOn(i int) dialer {
	c.t.Helper()
	th, err := newThread(c.net.hosts[i].init.Process.Pid, "net")
	c.must(err)
	c.t.Cleanup(th.close)
	return dialer{th}
}

// killAndReturn kills a node, and starts it again when failedOver has returned.
func (c *cluster) killAndReturn(i int, failedOver func()) {
	c.t.Helper()
	send(syscall.SIGKILL, c.nodes[i].pid())
	c.must(c.nodes[i].wait(wait.Patience))
	failedOver()
	c.boot(i)
	c.calm()
}

// takeOver moves an app to a node. A node that has just booted may not have started the app yet.
func (c *cluster) takeOver(app string, to int) {
	c.t.Helper()
	c.does("takeover", app, "--to", nodeName(to))
}
