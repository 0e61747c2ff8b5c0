package bus

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

const (
	warnEvery = 10 * time.Second
	topicsMax = 64 // limits the memory: topics can be error texts from other machines
)

// limitedLog is a logger with a rate limit on warnings, so that other machines can't flood the log.
type limitedLog struct {
	*slog.Logger
	mu     sync.Mutex
	topics map[string]*topic
}

type topic struct {
	last       time.Time // when the last line was logged
	suppressed int       // number of lines dropped since the last logged one
}

func newLimitedLog(log *slog.Logger) *limitedLog {
	return &limitedLog{Logger: cmp.Or(log, slog.New(slog.DiscardHandler)), topics: map[string]*topic{}}
}

// warn logs at most one warning about a topic every warnEvery.
func (l *limitedLog) warn(about, msg string, args ...any) (logged bool) {
	l.mu.Lock()
	old := cmp.Or(l.topics[about], &topic{})
	if time.Since(old.last) < warnEvery {
		old.suppressed++
		l.mu.Unlock()
		return false
	}
	if len(l.topics) >= topicsMax {
		clear(l.topics)
	}
	l.topics[about] = &topic{last: time.Now()}
	l.mu.Unlock()
	l.Warn(msg, append(args, "suppressed", old.suppressed)...)
	return true
}
