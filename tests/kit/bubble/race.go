//go:build race

package bubble

import (
	"runtime"
	"sync"
)

var (
	mu      sync.Mutex
	bubbles int
	threads int // before the first bubble
)

// The race detector of Go 1.26 crashes if two threads fire timers of one bubble at the same moment (golang/go#78156).
// One thread is enough for it to find races.
func limitThreads() (undo func()) {
	mu.Lock()
	defer mu.Unlock()
	if bubbles++; bubbles == 1 {
		threads = runtime.GOMAXPROCS(1)
	}
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if bubbles--; bubbles == 0 {
			runtime.GOMAXPROCS(threads)
		}
	}
}
