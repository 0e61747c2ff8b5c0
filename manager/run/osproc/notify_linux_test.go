package osproc

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/regent/regent/manager/run/samehost"
)

func TestNotifySocketOnAHangingDiskFailsTheStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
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
