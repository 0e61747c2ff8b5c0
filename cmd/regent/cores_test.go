package main

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/tests/kit/bubble"
)

func TestNodeSavesCPUOnlyWhileIdle(t *testing.T) {
	all := runtime.GOMAXPROCS(0)
	for _, setting := range []string{"", "2"} {
		t.Setenv("GOMAXPROCS", setting)
		bubble.Test(t, func(t *testing.T) {
			if runtime.GOMAXPROCS(0) == 1 {
				t.Skip("SKIPPED: needs two cores, and no race detector")
			}
			var used, stall, slack atomic.Int64
			rush, alert := make(chan struct{}, 1), make(chan struct{}, 1)
			cpuTime := func() time.Duration {
				time.Sleep(time.Duration(stall.Swap(0)))
				return time.Duration(used.Add(1))
			}
			go saveCPU(t.Context(), cpuTime, func(d time.Duration) { slack.Store(int64(d)) }, rush, alert)
			for i, phase := range []struct {
				begin   func()
				lasts   time.Duration
				percent int64
				slack   time.Duration
			}{
				{nil, time.Second, 3, 0},
				{nil, 2 * time.Second, 3, idleSlack},
				{nil, time.Second / 2, 50, 0},
				{nil, time.Second, 3, 0},
				{nil, 2 * time.Second, 3, idleSlack},
				{func() { stall.Store(int64(2 * lateMax)) }, time.Second, 3, alertSlack},
				{nil, 2 * time.Second, 3, idleSlack},
				{func() { async.Offer(alert, struct{}{}) }, time.Millisecond, 3, alertSlack},
				{func() { async.Offer(rush, struct{}{}) }, time.Millisecond, 3, 0},
				{nil, 3 * time.Second, 3, idleSlack},
				{func() { async.Offer(rush, struct{}{}) }, time.Millisecond, 3, 0},
				{nil, 3 * time.Second, 3, idleSlack},
			} {
				if phase.begin != nil {
					phase.begin()
				}
				for range 100 {
					used.Add(int64(phase.lasts) / 100 * phase.percent / 100)
					time.Sleep(phase.lasts / 100)
				}
				synctest.Wait()
				wantSlack, wantCores := phase.slack, 1
				if setting != "" || wantSlack == 0 {
					wantSlack, wantCores = 0, all
				}
				if cores, slack := runtime.GOMAXPROCS(0), time.Duration(slack.Load()); cores != wantCores || slack != wantSlack {
					t.Errorf("GOMAXPROCS=%q, phase %d: %d cores and the slack %v, want %d and %v", setting, i, cores, slack, wantCores, wantSlack)
				}
			}
		})
		if got := runtime.GOMAXPROCS(0); got != all {
			t.Fatalf("%d cores after the end, want %d", got, all)
		}
	}
}
