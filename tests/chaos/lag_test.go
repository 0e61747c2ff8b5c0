//go:build linux

package chaos

import (
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// lag measures stalls of the test machine: how late a thread gets CPU time, and how long the disk
// needs to sync a small file. A failure prints the longest one, because a stall can be its cause.
type lag struct {
	stop chan struct{}
	done sync.WaitGroup
	mu   sync.Mutex
	all  []late
}

type late struct {
	at trace.Instant // when the delay was over
	by time.Duration
}

// The CPU is checked more often than the disk, because the CPU check is cheap.
const (
	lookEvery = 5 * time.Millisecond
	syncEvery = 100 * time.Millisecond
	lateLeast = 20 * time.Millisecond // shorter delays are ignored
)

func newLag(dir string) *lag {
	l := &lag{stop: make(chan struct{})}
	l.done.Add(2)
	go l.loop(lookEvery, func() time.Duration { return 0 })
	go l.loop(syncEvery, func() time.Duration { return syncOnce(filepath.Join(dir, "lag")) })
	return l
}

// loop repeatedly sleeps and calls work(), and records any delay.
func (l *lag) loop(pause time.Duration, work func() time.Duration) {
	defer l.done.Done()
	for {
		begun := time.Now()
		select {
		case <-l.stop:
			return
		case <-time.After(pause):
		}
		cpu := time.Since(begun) - pause
		by := max(cpu, work())
		if by < lateLeast {
			continue
		}
		l.mu.Lock()
		l.all = append(l.all, late{trace.Now(), by})
		l.mu.Unlock()
	}
}

func syncOnce(path string) time.Duration {
	begun := time.Now()
	f, err := os.Create(path)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	if _, err := f.WriteString("late?\n"); err != nil || f.Sync() != nil {
		return 0
	}
	return time.Since(begun)
}

// since returns the longest delay since an instant.
func (l *lag) since(at trace.Instant) time.Duration { return l.between(at, trace.Now()) }

// between returns the longest delay between two instants. It looks one second
// further, because a delay is recorded only when it ends.
func (l *lag) between(from, to trace.Instant) (worst time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, one := range l.all {
		if from <= one.at && one.at <= to.Add(time.Second) {
			worst = max(worst, one.by)
		}
	}
	return worst
}

func (l *lag) close() {
	close(l.stop)
	l.done.Wait()
}
