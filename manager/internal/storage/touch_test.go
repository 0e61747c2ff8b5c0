package storage

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A file that is newer than its stamp is set aside after a move.
func TestTheStampCoversTheWritesOfEachMemberOnASlowMachine(t *testing.T) {
	for name, stampIsLater := range map[string]bool{"the app has ended first": false, "the app ends meanwhile": true} {
		h := newHolder(t)
		stamp := filepath.Join(h.dir, FileName("web"))
		written := time.Now().Add(-time.Hour)
		want := time.Now()
		if stampIsLater {
			written = want.Add(time.Hour).Truncate(time.Second)
			want = written
		}
		slow := make(chan struct{})
		h.touch([]Dir{{Locate: func(context.Context) (string, error) {
			<-slow
			return h.dir, nil
		}}}, 0)
		must(t, os.Chtimes(stamp, written, written))
		close(slow)
		h.node.awaitTouches()
		info, err := os.Stat(stamp)
		must(t, err)
		if info.ModTime().Before(want) {
			t.Errorf("%s: the stamp has the time %v, want at least %v", name, info.ModTime(), want)
		}
	}
}
