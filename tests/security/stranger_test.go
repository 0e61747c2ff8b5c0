//go:build !windows

package security

import (
	"context"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/wait"
)

// TestStrangersDoNotFillTheLog: somebody without a cookie connects to both ports again and again,
// with and without TLS. The log must stay short.
func TestStrangersDoNotFillTheLog(t *testing.T) {
	rig.Slow(t)
	c := embeddedtest.NewCluster(t, 3)
	c.Restart(0)
	o := c.Options(0)
	const times = 200
	for range times {
		for _, addr := range []string{o.ClientListen, o.ClusterListen} {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			if err := conn.SetDeadline(time.Now().Add(wait.Patience)); err != nil {
				t.Fatal(err)
			}
			_, _ = conn.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
			_, _ = io.Copy(io.Discard, conn) // until the server closes the connection and logs that
			_ = conn.Close()
		}
		if _, err := tls.Dial("tcp", o.ClusterListen, &tls.Config{ServerName: "x"}); err == nil {
			t.Fatal("a stranger's handshake succeeded")
		}
	}
	wait.For(t, "the log says that somebody was there", func() bool { return strings.Contains(c.Log(0), "TLS handshake failed") })
	if n := strings.Count(c.Log(0), "127.0.0.1"); n > times/10 {
		t.Errorf("%d lines after %d connections:\n%s", n, 3*times, c.Log(0))
	}
}

// TestStrangersDoNotTakeAllFiles: somebody without a cookie opens many idle connections to both
// ports. The server must still be able to open the files of its streams.
func TestStrangersDoNotTakeAllFiles(t *testing.T) {
	rig.Slow(t)
	rig.KeepUpWithNodes() // starved servers lose their routes, and can't reconnect during the flood
	const files = 200
	c := embeddedtest.StartCluster(t, 3, embeddedtest.Files(files), embeddedtest.LongLease)
	js, err := jetstream.New(c.Client())
	if err != nil {
		t.Fatal(err)
	}
	// The servers must connect to each other before the attacker floods the
	// cluster port.
	wait.For(t, "a stream on all servers", func() bool {
		_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "before", Replicas: 3})
		return err == nil
	})
	c.WaitCurrent("before")
	for _, addr := range slices.Repeat([]string{c.Options(0).ClientListen, c.Options(0).ClusterListen}, 2*files) {
		go holdConnection(t.Context(), addr)
	}
	for _, from := range []string{"client", "server"} {
		refusal := regexp.MustCompile("maximum connections exceeded.* from=" + from)
		wait.For(t, "the port for a "+from+" is full", func() bool { return refusal.MatchString(c.Log(0)) })
	}
	for _, name := range []string{"a", "b", "c"} {
		wait.For(t, "JetStream answers", func() bool {
			_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: name, Replicas: 3})
			return !unanswered(err)
		})
		if err != nil {
			t.Errorf("the server can't make a stream: %v", err)
		}
	}
	if log := c.Log(0); strings.Contains(log, "too many open files") {
		t.Errorf("log:\n%s", log)
	}
}

// holdConnection keeps one silent connection open until ctx ends. It dials again when the server closes it.
func holdConnection(ctx context.Context, addr string) {
	for ; ctx.Err() == nil; time.Sleep(rand.N(time.Second)) {
		if conn, err := net.Dial("tcp", addr); err == nil {
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			_, _ = io.Copy(io.Discard, conn)
			stop()
			_ = conn.Close()
		}
	}
}
