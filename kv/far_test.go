package kv_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
)

// far starts a proxy that accepts one connection and forwards its data with a delay.
func far(t *testing.T, to string, delay time.Duration) (url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	type piece struct {
		due  time.Time
		data []byte
	}
	pass := func(dst, src net.Conn) {
		pieces := make(chan piece, 10_000)
		go func() {
			for p := range pieces {
				time.Sleep(time.Until(p.due))
				_, _ = dst.Write(p.data)
			}
			_ = dst.Close()
		}()
		defer close(pieces)
		for {
			b := make([]byte, 64<<10)
			n, err := src.Read(b)
			if err != nil {
				return
			}
			pieces <- piece{time.Now().Add(delay), b[:n]}
		}
	}
	go func() {
		near, err := l.Accept()
		if err != nil {
			return
		}
		if there, err := net.Dial("tcp", to); err == nil {
			go pass(near, there)
			pass(there, near)
		}
	}()
	return "nats://" + l.Addr().String()
}

// A distant node gets a snapshot, although the records change several times during each round trip.
func TestSnapshotLoadsDespiteHighLatency(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	near := open(t, connect(t, []*server.Server{srv}))
	nc, err := nats.Connect(far(t, strings.TrimPrefix(srv.ClientURL(), "nats://"), 20*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	store := open(t, nc)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	go func() {
		var rev policy.Revision
		for i := 0; ctx.Err() == nil; i++ {
			rev, _, _ = near.CASKey(ctx, "node.n1", []byte(`{"v":1}`), rev, fmt.Sprint("renewal", i))
			time.Sleep(10 * time.Millisecond)
		}
	}()
	seen := false
	_ = store.Watch(ctx, func(v policy.View) {
		if v.Snapshot {
			seen = true
			cancel()
		}
	})
	if !seen {
		t.Error("no picture within 30 s")
	}
}
