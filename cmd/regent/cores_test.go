package main

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestNodeUsesOneCoreOnlyWhileIdle(t *testing.T) {
	all := runtime.GOMAXPROCS(0)
	if all == 1 {
		t.Skip("SKIPPED: needs two cores")
	}
	for setting, idleCores := range map[string]int{"": 1, "2": all} {
		t.Setenv("GOMAXPROCS", setting)
		synctest.Test(t, func(t *testing.T) {
			var used, stall atomic.Int64
			rush := make(chan struct{}, 1)
			go useOneCoreWhileIdle(t.Context(), func() time.Duration {
				time.Sleep(time.Duration(stall.Swap(0)))
				return time.Duration(used.Add(1))
			}, rush)
			for i, phase := range []struct {
				lasts          time.Duration
				percent, cores int
			}{{time.Second, 3, all}, {2 * time.Second, 3, idleCores}, {time.Second / 2, 50, all}, {time.Second, 3, all}, {2 * time.Second, 3, idleCores}} {
				for range 100 {
					used.Add(int64(phase.lasts) / 100 * int64(phase.percent) / 100)
					time.Sleep(phase.lasts / 100)
				}
				if got := runtime.GOMAXPROCS(0); got != phase.cores {
					t.Errorf("GOMAXPROCS=%q, phase %d: %d cores, want %d", setting, i, got, phase.cores)
				}
			}
			stall.Store(int64(2 * lateMax))
			if time.Sleep(time.Second); runtime.GOMAXPROCS(0) != all {
				t.Errorf("GOMAXPROCS=%q: %d cores after a late check, want %d", setting, runtime.GOMAXPROCS(0), all)
			}
			if time.Sleep(idleAfter); runtime.GOMAXPROCS(0) != idleCores {
				t.Errorf("GOMAXPROCS=%q: the node is not idle again", setting)
			}
			rush <- struct{}{}
			if synctest.Wait(); runtime.GOMAXPROCS(0) != all {
				t.Errorf("GOMAXPROCS=%q: %d cores in a rush, want %d", setting, runtime.GOMAXPROCS(0), all)
			}
		})
		if got := runtime.GOMAXPROCS(0); got != all {
			t.Fatalf("%d cores after the end, want %d", got, all)
		}
	}
}
