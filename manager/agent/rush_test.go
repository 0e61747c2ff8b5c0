package agent

import (
	"testing"
	"time"

	"github.com/regent/regent/internal/async"
)

// The program saves CPU time at the price of late timers. A node must end that as soon as it has real work.
func TestOnlyAQuietNodeIsNotInARush(t *testing.T) {
	rushesWithin := func(d time.Duration, cause func()) bool {
		for len(async.Rush) > 0 {
			<-async.Rush
		}
		cause()
		time.Sleep(d)
		return len(async.Rush) > 0
	}
	var store *slowStore
	for name, cause := range map[string]func(r *rig){
		"the owner stops":   func(r *rig) { r.nodes["n1@h"].stop() },
		"the store is down": func(r *rig) { r.store.Down(true) },
		"the store is slow": func(*rig) {
			store.mu.Lock()
			defer store.mu.Unlock()
			store.write = 2 * slowWrite
		},
	} {
		inBubble(t, func(r *rig) {
			store = &slowStore{Memory: r.store}
			r.boot("n1@h", func(s *setup) { s.Store = store }).startApp(r.t)
			r.boot("n2@h")
			time.Sleep(time.Minute)
			if rushesWithin(time.Minute, func() {}) {
				r.t.Error("a quiet cluster is in a rush")
			}
			if !rushesWithin(lease.TTL/2, func() { cause(r) }) {
				r.t.Errorf("no rush after %s", name)
			}
		})
	}
}
