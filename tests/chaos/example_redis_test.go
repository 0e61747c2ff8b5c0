//go:build linux

package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// TestExampleRedis follows examples/redis/README.md. A client increments a counter all the time. If
// redis lost a confirmed write, the client would get the same number twice.
func TestExampleRedis(t *testing.T) {
	needForExample(t, "redis-server", "redis-cli")
	c := newCluster(t, plan{example: "redis", apps: []string{"redis"}, before: func(c *cluster, _ *member) {
		c.must(os.MkdirAll(filepath.Join(c.dir, "redis-data"), 0o700))
	}})
	clients := []dialer{c.dialerOn(1), c.dialerOn(2), c.dialerOn(3)}
	confirmed, counter := make(chan int), 0
	watcher := c.watchClient("the client of redis")
	repeat(t, 10*time.Millisecond, func() {
		for i, client := range clients {
			n, err := increment(client)
			if err != nil {
				continue
			}
			if n <= counter {
				promise.Broken(t, "redis on h%d has lost data: the counter is %d after %d", i+1, n, counter)
			}
			counter = n
			watcher.Answered()
			select {
			case confirmed <- i + 1:
			default:
			}
		}
	})
	// owner returns the host that confirms a write which begins after this call.
	owner := func() (i int) {
		t.Helper()
		for range 2 {
			select {
			case i = <-confirmed:
			case <-time.After(wait.Patience):
				t.Fatal("redis confirms no write")
			}
		}
		return i
	}
	signalRedis := func(i int, sig syscall.Signal) { send(sig, c.net.hosts[i].named("redis-server")...) }

	old := owner()
	c.killAndReturn(old, func() { wait.For(t, "redis fails over", func() bool { return owner() != old }) })

	c.takeOver("redis", old)
	wait.For(t, "redis is taken over", func() bool { return owner() == old })

	wait.For(t, "a crash loop moves redis", func() bool {
		signalRedis(old, syscall.SIGKILL)
		return owner() != old
	})
	c.says("crash loop", "events")

	signalRedis(owner(), syscall.SIGSTOP)
	owner()
	c.says("app_exited.*health check", "events")
	c.verify()
}

func increment(from dialer) (n int, err error) {
	conn, err := from.Dial("tcp", "127.0.0.1:6390")
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := fmt.Fprint(conn, "INCR counter\r\n"); err != nil {
		return 0, err
	}
	_, err = fmt.Fscanf(conn, ":%d\r\n", &n)
	return n, err
}
