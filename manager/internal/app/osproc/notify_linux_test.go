package osproc

import (
	"errors"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/wait"
)

// This test must run alone. All tests share samehost.Tidying, and no goroutine outside a bubble may close its channels.
func TestNotifySocketOnAHangingDiskFailsTheStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, dir, repaired := newNotifySocket(new(atomic.Int32)), t.TempDir(), make(chan struct{})
		if err := n.awaitOpen(t.Context(), func() error { <-repaired; n.dir = dir; return nil }); !errors.Is(err, samehost.ErrDiskHangs) {
			t.Errorf("awaitOpen: %v", err)
		}
		close(repaired)
		synctest.Wait()
		if _, err := os.Stat(dir); err == nil {
			t.Error("the directory of the late socket is left")
		}
	})
}

// The socket would slow down every start.
func TestNoNotifySocketWithoutANotifyCheck(t *testing.T) {
	t.Parallel()
	if e := shell(`test -z "$NOTIFY_SOCKET"`).run(t).Result(); !e.Normal {
		t.Errorf("it ended with %+v", e)
	}
}

// notified starts an app with a notify socket, and returns a function that sends a message in its name.
func notified(t *testing.T, stopTimeout time.Duration) (*run.Instance, func(string)) {
	r := shell("trap '' TERM; echo $NOTIFY_SOCKET; exec sleep 1000")
	r.Files, r.Command.Stop.Timeout = t.TempDir(), stopTimeout
	r.Command.Checks.Ready = policy.Check{Notify: true, Interval: 10 * time.Millisecond, Timeout: time.Hour}
	i := r.run(t)
	wait.For(t, "the app prints its socket", func() bool { return strings.HasSuffix(r.text(), "\n") })
	conn, err := net.Dial("unixgram", strings.TrimSpace(r.text()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return i, func(message string) { _, _ = conn.Write([]byte(message)) }
}

func TestAppExtendsItsStartAndTriggersTheWatchdog(t *testing.T) {
	t.Parallel()
	i, send := notified(t, time.Millisecond)
	send("EXTEND_TIMEOUT_USEC=3600000000\nEXTEND_TIMEOUT_USEC=1\nEXTEND_TIMEOUT_USEC=-1\nEXTEND_TIMEOUT_USEC=x\nREADY=1")
	<-i.Started()
	if <-i.Extended(); i.StartExtension() < time.Hour || i.StartExtension() > 2*time.Hour {
		t.Errorf("the start may take %v", i.StartExtension())
	}
	send("WATCHDOG=trigger") // the extension of the start does not hold up the stop
	if e := i.Result(); e.Normal || e.Unhealthy == 0 || !strings.Contains(e.Reason, "has sent WATCHDOG=trigger") {
		t.Errorf("%+v", e)
	}
}
