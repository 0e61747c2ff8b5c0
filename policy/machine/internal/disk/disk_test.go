package disk

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

const (
	t0, never = clock.Instant(time.Hour), clock.Never
	ttl       = 3 * time.Second
)

func TestWhatNeedsAWrite(t *testing.T) {
	old, next := AppMemory{"web", 1, 1}, AppMemory{"web", 2, 2}
	for _, c := range []struct {
		name             string
		do               func(*State)
		writeAt, flushAt clock.Instant
	}{
		{"nothing new", func(s *State) { s.Trust("a"); s.Allotted(old); s.SawEpochs(t0, old); s.SawLease(ttl) }, never, never},
		{"another bucket", func(s *State) { s.Trust("b") }, 0, never},
		{"a longer lease", func(s *State) { s.SawLease(ttl + 1) }, 0, never},
		{"a permission", func(s *State) { s.SawPermit(PermitMemory{App: "web"}) }, 0, never},
		{"an own epoch", func(s *State) { s.Allotted(next) }, 0, never},
		{"an epoch of another node", func(s *State) { s.SawEpochs(t0, next) }, never, t0.Add(policy.FailoverHeadStart)},
		{"a start needs that epoch", func(s *State) { s.SawEpochs(t0, next); s.Allotted(next) }, 0, never},
		{"a change during a write", func(s *State) { s.BeginWrite(t0, 1, 0); s.Allotted(next) }, never, never},
		{"after that write", func(s *State) { s.BeginWrite(t0, 1, 0); s.Allotted(next); s.EndWrite(t0, true) }, 0, never},
	} {
		s := New(Memory{Identity: "a", Apps: []AppMemory{old}}, ttl)
		if c.do(&s); s.WriteAt() != c.writeAt || s.FlushAt() != c.flushAt || s.Epochs("web") != old {
			t.Errorf("%s: write at %d, flush at %d, on disk %+v", c.name, s.WriteAt(), s.FlushAt(), s.Durable())
		}
	}
}

func TestWhatFollowsAWrite(t *testing.T) {
	for _, c := range []struct {
		name                       string
		took                       time.Duration
		ok, changed                bool
		writeAt, stuckAt, giveUpAt clock.Instant
	}{
		{"good", ttl, true, false, never, never, never},
		{"slow", ttl + 1, true, true, t0.Add(retryAfterSlow), 0, never},
		{"failed", 0, false, true, t0.Add(RetryAfterFailure), never, t0.Add(patience)},
	} {
		s := New(Memory{}, ttl)
		s.Trust("a")
		if s.BeginWrite(t0.Add(-c.took), 7, 0); !s.Awaits(7) || s.Awaits(6) || s.Remembers() || s.StuckAt() != t0.Add(ttl-c.took) {
			t.Errorf("%s, before the answer: %+v", c.name, s)
		}
		changed := s.EndWrite(t0, c.ok)
		if changed != c.changed || s.Remembers() != c.ok || s.WriteAt() != c.writeAt || s.StuckAt() != c.stuckAt || s.GiveUpAt() != c.giveUpAt {
			t.Errorf("%s: changed %t, %+v", c.name, changed, s)
		}
	}
}
