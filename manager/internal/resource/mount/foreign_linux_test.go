package mount

import (
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestASearchThatHangsIsAwaitedOnceAndKeepsItsLastAnswer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		all, answers, calls := map[string]*question[string]{}, make(chan string, 1), make(chan struct{}, 9)
		want := func(after time.Time, answer string, wait time.Duration, callsInAll int) {
			t.Helper()
			began := time.Now()
			got := ask(all, "UUID=1", after, func() string { calls <- struct{}{}; return <-answers })
			if got != answer || time.Since(began) != wait || len(calls) != callsInAll {
				t.Errorf("got %q after %v and %d calls", got, time.Since(began), len(calls))
			}
		}
		answers <- "/dev/sdb"
		want(time.Now(), "/dev/sdb", 0, 1)
		want(time.Now().Add(-time.Second), "/dev/sdb", 0, 1)
		want(time.Now(), "/dev/sdb", time.Second, 2)
		want(time.Now(), "/dev/sdb", 0, 2)
		answers <- "/dev/sdc"
		time.Sleep(time.Second)
		want(time.Now(), "/dev/sdc", 0, 2)
	})
}
