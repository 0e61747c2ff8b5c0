//go:build linux

package install

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// repeat calls f() at once and then at each interval. stop() waits for the last call.
func repeat(interval time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
			f()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// askProxy asks for the zone ten times a second while work() runs. It counts each status, and each kind of error.
func askProxy(t *testing.T, hub *machine, work func()) map[string]int {
	answers := map[string]int{}
	var mu sync.Mutex
	ask := func() {
		answer := askProxyOnce()
		mu.Lock()
		defer mu.Unlock()
		answers[answer]++
	}
	var requests sync.WaitGroup
	defer requests.Wait()
	stop := repeat(100*time.Millisecond, func() { requests.Go(func() { hub.inNetwork(t, ask) }) })
	defer stop()
	work()
	return answers
}

// askProxyOnce uses a new connection. The kernel accepts that even while nginx is paused, so only the answer may be slow.
func askProxyOnce() string {
	conn, err := net.DialTimeout("tcp", "10.0.0.9:80", 5*time.Second)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(wait.Patience))
	_, _ = fmt.Fprint(conn, "GET "+pdnsZone+"?rrsets=false HTTP/1.0\r\nX-API-Key: secret\r\n\r\n")
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	_ = answer.Body.Close()
	return answer.Status
}
