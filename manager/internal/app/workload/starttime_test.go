package workload

import (
	"testing"
	"time"
)

func TestAOneshotGetsTimeOnlyUntilItIsActive(t *testing.T) {
	const long, usual = time.Hour, 30 * time.Second
	service, oneshot := startTime{}, startTime{oneshot: true}
	for _, look := range []struct {
		what             string
		limit            time.Duration
		starting         bool
		service, oneshot time.Duration
	}{
		{"no answer", 0, false, 0, 0},
		{"inactive", long, false, long, 0},
		{"activating", long, true, long, usual},
		{"no answer while it starts", 0, false, 0, usual},
		{"just active", long, false, 0, usual},
		{"active", long, false, 0, 0},
	} {
		if s, o := service.allow(look.limit, look.starting), oneshot.allow(look.limit, look.starting); s != look.service || o != look.oneshot {
			t.Errorf("%s: a service gets %v, and a oneshot %v", look.what, s, o)
		}
	}
}
