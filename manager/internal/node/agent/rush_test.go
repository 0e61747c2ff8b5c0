package agent

import (
	"testing"
	"time"

	"github.com/regent/regent/internal/async"
)

// The program saves CPU time at the price of late timers. It must learn when a node has real work.
func TestOnlyAQuietNodeRaisesNoAlert(t *testing.T) {
	alertsWithin := func(d time.Duration, cause func()) bool {
		for len(async.Alert) > 0 {
			<-async.Alert
		}
		cause()
		time.Sleep(d)
		return len(async.Alert) > 0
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
			if alertsWithin(time.Minute, func() {}) {
				r.t.Error("a quiet cluster raises an alert")
			}
			if !alertsWithin(lease.TTL/2, func() { cause(r) }) {
				r.t.Errorf("no alert after %s", name)
			}
		})
	}
}

func TestClaimsAndStopsAreARush(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		time.Sleep(time.Minute)
		for i, cause := range []func(){func() { n.startApp(r.t) }, n.stop} {
			for len(async.Rush) > 0 {
				<-async.Rush
			}
			cause()
			if time.Sleep(time.Minute); len(async.Rush) == 0 {
				r.t.Errorf("no rush after step %d", i)
			}
		}
	})
}
