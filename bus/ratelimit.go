package bus

import (
	"sync"
	"time"
)

// rateLimit limits how often something is logged or reported, for each key.
type rateLimit struct {
	every time.Duration

	mu   sync.Mutex
	keys map[string]*limitedKey // at most keysMax
}

type limitedKey struct {
	next       time.Time // earliest time for the next report
	suppressed int       // reports since the last one that was allowed
}

// keysMax limits the memory: keys can be error texts from other machines.
const keysMax = 64

// allow reports whether the caller may log now, and how many times it was suppressed before.
func (l *rateLimit) allow(key string) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.keys[key]
	if k == nil {
		if l.keys == nil || len(l.keys) >= keysMax {
			l.keys = map[string]*limitedKey{}
		}
		k = &limitedKey{}
		l.keys[key] = k
	}
	now := time.Now()
	if now.Before(k.next) {
		k.suppressed++
		return 0, false
	}
	suppressed, k.suppressed, k.next = k.suppressed, 0, now.Add(l.every)
	return suppressed, true
}
