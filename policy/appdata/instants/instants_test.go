package instants

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

const ms = time.Millisecond

func TestWhatFollowsAPass(t *testing.T) {
	for _, c := range []struct {
		name string
		Pass
		walk, another bool
	}{
		{"the known files keep changing", Pass{Number: 1, HasMoved: true}, true, false},
		{"the first pass has met a new file", Pass{Number: 1, HasMoved: true, HasNew: true}, true, true},
		{"the first walk has found more", Pass{Number: 1, HasMoved: true, HasMissed: true}, true, true},
		{"a mapped file needs a second reading", Pass{Number: 1, IsUnsure: true}, true, true},
		{"only a missed file is in the way", Pass{Number: 2, HasMissed: true}, true, true},
		{"the second pass has met a new file", Pass{Number: 2, HasMoved: true, HasNew: true}, false, true},
		{"the second pass has seen writes", Pass{Number: 2, HasMoved: true}, false, false},
		{"a mapped file keeps changing", Pass{Number: 2, IsUnsure: true}, false, false},
		{"the misses go on", Pass{Number: 3, HasMissed: true}, true, false},
		{"the new files go on", Pass{Number: 3, HasMoved: true, HasNew: true}, false, false},
	} {
		if walk, another := c.NeedsWalk(), c.DeservesAnother(); walk != c.walk || another != c.another {
			t.Errorf("%s: a walk: %v, another pass: %v", c.name, walk, another)
		}
	}
}

func TestATakeEnds(t *testing.T) {
	for each, want := range map[time.Duration]int{0: hopesMax, 100 * ms: 11, time.Minute: hopesMin} {
		var tries Tries
		passes := 1
		for tries.HopesAgain(time.Duration(passes) * each) {
			passes++
		}
		if passes != want {
			t.Errorf("%d passes of %v without a pause, want %d", passes, each, want)
		}
	}
	var tries Tries
	pauses := 0
	for ; tries.MayPause(); pauses++ {
		if tries.HasPaused() != (pauses > 0) {
			t.Errorf("HasPaused is wrong after %d pauses", pauses)
		}
		tries.NotePause()
	}
	if pauses != pausesMax {
		t.Errorf("%d pauses", pauses)
	}
}

func TestWhichMissIsForgiven(t *testing.T) {
	for miss, want := range map[Miss]bool{
		{Took: 99 * ms, Max: time.Second}:                     true,
		{Took: 100 * ms, Max: time.Second}:                    false,
		{Took: 900 * ms, Max: time.Second, IsRewritten: true}: true,
	} {
		var tries Tries
		if first, second := tries.Forgives(miss), tries.Forgives(miss); first != want || second {
			t.Errorf("%+v: the first: %v, the second: %v", miss, first, second)
		}
	}
}

func TestWhenAPassListsAllDirectories(t *testing.T) {
	const large, long = SmallTree + 1, time.Hour
	for _, c := range []struct {
		name string
		Tree
		want bool
	}{
		{"before the first walk", Tree{SinceScatters: long}, false},
		{"a small tree", Tree{Files: SmallTree, WalkTime: time.Second, SinceScatters: long}, true},
		{"one miss", Tree{Files: large, Misses: 1, SinceScatters: long}, false},
		{"two misses", Tree{Files: large, Misses: 2, SinceScatters: long}, true},
		{"a pause has just missed a change", Tree{Files: large, SinceScatters: time.Second}, true},
		{"the lists would fill the pause", Tree{Files: large, WalkTime: 100 * ms, Misses: 2}, false},
	} {
		if got := c.ListsAll(300 * ms); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestATakeAwaitsOneEbb(t *testing.T) {
	if AwaitsEbb(FloodMin, false) || !AwaitsEbb(FloodMin+1, false) || AwaitsEbb(FloodMin+1, true) {
		t.Error("a take must wait once, and only for a flood")
	}
}

func TestWhenAPassLeavesFilesToThePause(t *testing.T) {
	for outlook, want := range map[Outlook]bool{
		{CanPause: true}:                   false,
		{CanPause: true, IsWritten: true}:  true,
		{CanPause: true, IsMapped: true}:   true,
		{IsWritten: true}:                  false,
		{IsWritten: true, IsResting: true}: true,
		{IsMapped: true, IsResting: true}:  false,
	} {
		if got := outlook.Defers(); got != want {
			t.Errorf("%+v: got %v", outlook, got)
		}
	}
}

func TestWhyAPauseCouldNotSucceed(t *testing.T) {
	for _, c := range []struct {
		name string
		Forecast
		want Obstacle
	}{
		{"there is time", Forecast{Limit: ms}, NoObstacle},
		{"it would miss the next file", Forecast{Limit: ms, HasMissed: true}, Scattered},
		{"it would miss none", Forecast{Limit: ms, HasMissed: true, ListsAll: true}, NoObstacle},
		{"the lists take longest", Forecast{ScanTime: 500 * ms, ReadTime: 400 * ms}, Scattered},
		{"the files take longest", Forecast{ScanTime: 400 * ms, ReadTime: 500 * ms}, TooMuch},
		{"earlier pauses have used the time", Forecast{ScanTime: 100 * ms}, TooMuch},
	} {
		c.Max = 800 * ms
		if got := c.Obstacle(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestWhichFileLosesItsShadow(t *testing.T) {
	for file, want := range map[LargeFile]bool{
		{ReadTime: 3 * ms, PauseMax: ms, WasRead: true}:                   true,
		{ReadTime: 2 * ms, PauseMax: ms, WasRead: true}:                   false,
		{ReadTime: 3 * ms, PauseMax: ms}:                                  false,
		{ReadTime: 3 * ms, PauseMax: ms, WasRead: true, WasTooSlow: true}: false,
	} {
		if got := file.IsHopeless(); got != want {
			t.Errorf("%+v: got %v", file, got)
		}
	}
}

func TestWaits(t *testing.T) {
	for _, c := range []struct {
		name      string
		got, want time.Duration
	}{
		{"the first wait for a shadow", ShadowWait(0, time.Minute), time.Minute},
		{"the second", ShadowWait(time.Minute, time.Minute), 2 * time.Minute},
		{"the longest", ShadowWait(time.Hour, time.Minute), time.Hour},
		{"the rest after a short take", HopeRest(time.Second), 20 * time.Second},
		{"the rest after a long take", HopeRest(time.Minute), 5 * time.Minute},
		{"a busy file with a short interval", Retention(time.Second), 30 * time.Second},
		{"a busy file with a long interval", Retention(time.Minute), 3 * time.Minute},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, c.got, c.want)
		}
	}
}

func TestOnlyAPauseThatMostlyReadsTellsOfTheSize(t *testing.T) {
	if IsAboutSize(100*ms, 50*ms) || !IsAboutSize(100*ms, 51*ms) {
		t.Error("the limit is half of the pause")
	}
}

func TestWhichResultAStandbyShares(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name string
		Last
		after  policy.Time
		within time.Duration
		want   bool
	}{
		{"it lacks a recent instant", Last{At: 2, Age: 47 * s}, 1, 0, true},
		{"it has that one", Last{At: 2, Age: s}, 2, 0, false},
		{"the next copy is almost due", Last{At: 2, Age: 48 * s}, 1, 0, false},
		{"a move needs a fresh one", Last{At: 2, Age: 3 * s}, 1, 2 * s, false},
		{"a take has just failed", Last{Age: 29 * s}, 1, 0, true},
		{"that was a while ago", Last{Age: 30 * s}, 1, 0, false},
		{"it has waited for the take", Last{At: 2, Age: -1}, 2, 0, true},
	} {
		c.Every = time.Minute
		if got := c.Fulfills(c.after, c.within); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}
