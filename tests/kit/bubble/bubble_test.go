package bubble

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With synctest.Test, this crashes the race detector: a goroutine fires a timer itself if that is already due.
func TestTimersThatAreDueTogether(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	Test(t, func(*testing.T) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 20000 {
					<-time.After(0)
				}
			})
		}
		all.Wait()
	})
	if after := runtime.GOMAXPROCS(0); after != before {
		t.Errorf("the process has %d threads after the test, and had %d before", after, before)
	}
}
