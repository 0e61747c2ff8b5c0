package main

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/scope"
)

// waiting runs a command in the background. The result waits for a line of standard error with this text.
func waiting(t *testing.T, args ...string) (expect func(text string)) {
	ctx, cancel := context.WithCancel(t.Context())
	lines, done := make(chan string, 100), make(chan struct{})
	go func() {
		defer close(done)
		Main(ctx, args, strings.NewReader(""), io.Discard, writerFunc(func(p []byte) (int, error) {
			lines <- string(p)
			return len(p), nil
		}))
	}()
	t.Cleanup(func() { cancel(); <-done })
	return func(text string) {
		t.Helper()
		for limit := time.After(30 * time.Second); ; {
			select {
			case line := <-lines:
				if t.Log(line); strings.Contains(line, text) {
					return
				}
			case <-limit:
				t.Fatalf("the command did not say %q", text)
			}
		}
	}
}

func TestCtrlCLeavesNothingHalfDoneInADryRun(t *testing.T) {
	cmd := newRestore()
	if err := cmd.Flags().Set("dry-run", "true"); err != nil {
		t.Fatal(err)
	}
	if hint := howToEnd(cmd, true, 0); !strings.Contains(hint, "changes nothing") {
		t.Errorf("the hint is %q", hint)
	}
}

func TestWaitingCommandSaysEachNewReason(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	c.answer = func(node.Name, string, policy.App) error { return errBlocks }
	c.status = func(d *status.Document) error {
		for i := range d.Apps {
			if a := &d.Apps[i]; a.Name == "myapp" {
				a.State, a.Cause = status.AppStarting, status.CauseStarting
			}
		}
		return nil
	}
	expect := waiting(t, "start", "myapp", "--on", "node1@lxw", "--server", c.url)
	expect("regent: waiting for myapp to start")
	expect("hint: press Ctrl-C to stop waiting, or set a limit with --timeout DUR. The cluster may keep working")
	c.mu.Lock()
	c.quorum = false
	c.mu.Unlock()
	expect("no quorum")
}

func TestWaitingCommandNamesAFrozenNode(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	conn, err := bus.Dial(t.Context(), cred.Access{Server: c.url}, bus.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	if _, err := conn.NATS().SubscribeSync(bus.Cluster(defaultCluster).Ping("node2@lxw")); err != nil || conn.NATS().Flush() != nil {
		t.Fatal("can't subscribe", err)
	}
	waiting(t, "reset", "myapp", "--on", "node2@lxw", "--server", c.url)("waiting for node2@lxw: no answer. The node may be frozen")
}

func TestWaitingCommandNamesTheServerWithoutItsPassword(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	t.Setenv("HOME", t.TempDir())
	l, err := net.Listen("tcp", "127.0.0.1:0") // accepts nobody
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	expect := waiting(t, "status", "--timeout", "1m", "--server", "nats://me:secret@"+l.Addr().String())
	expect("waiting for a connection to nats://" + l.Addr().String())
	expect("--timeout ends the wait after 1m0s. That changes nothing")
}

func TestWatchDoesNotNag(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	c.quorum = false
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var watching atomic.Bool // before the first screen, the command may say that it waits for a connection
	screen := writerFunc(func(p []byte) (int, error) {
		if !watching.Swap(true) {
			time.AfterFunc(noticeAfter+2*noticeEvery, interrupt)
		}
		return len(p), nil
	})
	notices := writerFunc(func(p []byte) (int, error) {
		if watching.Load() {
			t.Errorf("%s", p)
		}
		return len(p), nil
	})
	if code := Main(ctx, []string{"status", "--watch", "--server", c.url}, strings.NewReader(""), screen, notices); code != 0 || !watching.Load() {
		t.Errorf("exit %d, with a screen: %v", code, watching.Load())
	}
}
