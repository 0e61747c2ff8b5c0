//go:build linux

package main

import (
	"context"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"
)

type hangingNode struct {
	connected chan struct{}
	hangs     atomic.Bool
}

func (n *hangingNode) Connected() <-chan struct{} { return n.connected }
func (n *hangingNode) Hangs() bool                { return n.hangs.Load() }

// tests/install has the tests with the real systemd. There a test can't make only the node's loop hang.
func TestHangingNodeStopsFeedingSystemd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	systemd, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = systemd.Close() }()
	_ = systemd.SetReadDeadline(time.Now().Add(time.Minute))
	await := func(want string) {
		t.Helper()
		for buffer := make([]byte, 100); ; {
			if size, _, err := systemd.ReadFrom(buffer); err != nil {
				t.Fatalf("no message %q: %v", want, err)
			} else if string(buffer[:size]) == want {
				return
			}
		}
	}
	t.Setenv("NOTIFY_SOCKET", path)
	t.Setenv("WATCHDOG_USEC", "400000")
	n := &hangingNode{connected: make(chan struct{})}
	close(n.connected)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	go func() { done <- notifySystemd(ctx, n, func(context.Context) string { return "two\nlines" }) }()

	await("READY=1\nSTATUS=two lines\nWATCHDOG=1")
	n.hangs.Store(true)
	await("READY=1\nSTATUS=two lines")
	stop()
	await("STOPPING=1\nSTATUS=stopping")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
