// Package allwell fails a test if regent says "all is well" while a client gets no answer.
package allwell

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	silenceMax = 10 * time.Second
	retryMax   = time.Second // a client may wait this long for a request that was lost just before the repair
)

// Check runs "regent status --check". The error is nil if that exits with 0.
type Check func(context.Context) (output string, _ error)

// Watcher watches one client.
type Watcher struct {
	answered atomic.Pointer[time.Time]
	cancel   context.CancelFunc
	done     sync.WaitGroup
}

// Watch repeats the check whenever the client has had no answer for 10 s, until End or the end of the test.
func Watch(t testing.TB, client string, check Check) *Watcher {
	ctx, cancel := context.WithCancel(t.Context())
	w := &Watcher{cancel: cancel}
	w.Answered()
	t.Cleanup(w.End)
	w.done.Go(func() {
		for logged := new(time.Time); sleep(ctx, 500*time.Millisecond); {
			last := w.answered.Load()
			silence := time.Since(*last).Truncate(time.Second)
			if silence < silenceMax {
				continue
			}
			if out, err := check(ctx); err == nil && sleep(ctx, retryMax) && w.answered.Load() == last {
				t.Errorf("%s has had no answer for %v, but status --check exits with 0: %s", client, silence, out)
				return
			} else if err != nil && logged != last {
				logged = last
				t.Logf("%s has had no answer for %v; status --check: %v: %.200s", client, silence, err, out)
			}
		}
	})
	return w
}

// Answered notes that the client has just got an answer.
func (w *Watcher) Answered() { w.answered.Store(new(time.Now())) }

// End is for a client that expects no more answers.
func (w *Watcher) End() {
	w.cancel()
	w.done.Wait()
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
