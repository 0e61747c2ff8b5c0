package job

import (
	"time"

	"github.com/regent/regent/policy"
)

// When is a failed run tried again? Only the owner that has seen it fail repeats it. The run stays open in the record
// meanwhile, so a successor finds it interrupted, and repeats nothing.

// Retry says how often a failed run starts again.
type Retry struct {
	Max     int
	Backoff time.Duration // the first pause; it doubles
}

// pauseMax ends the doubling.
const pauseMax = 10 * time.Minute

func (r Retry) pauseAfter(tries int) time.Duration {
	pause := r.Backoff
	for ; tries > 1 && 0 < pause && pause < pauseMax; tries-- {
		pause = min(2*pause, pauseMax)
	}
	return pause
}

// tries is the progress of the open run.
type tries struct {
	begun  int
	failed Result // of the last try, while the next one waits
	at     policy.Time
	pause  time.Duration
}

func (t tries) pauses() bool { return t.failed.Outcome != "" }

// isDue reports whether the pause is over. A clock that steps back ends it too.
func (t tries) isDue(now policy.Time) bool { return now >= t.at || t.at.Sub(now) > t.pause }

// TryAgain takes the result of a try of which nothing is left. If it reports false, give that result to Ended.
func (t *Timer) TryAgain(f Facts, result Result) (pause time.Duration, ok bool) {
	if result.Outcome != Failed || !t.record.hasRun() || t.tries.begun > f.Retry.Max || f.Held {
		return 0, false
	}
	pause = f.Retry.pauseAfter(t.tries.begun)
	t.tries.failed, t.tries.at, t.tries.pause = result, f.Now.Add(pause), pause
	return pause, true
}

// GiveUp makes the last try the result of a run that waits for its next try. Otherwise it reports false.
func (t *Timer) GiveUp(now policy.Time) (Result, bool) {
	if !t.tries.pauses() {
		return Result{}, false
	}
	return t.Ended(now, t.tries.failed), true
}

// retry returns the step of a run that waits for its next try, or nil.
func (t *Timer) retry(f Facts) Step {
	switch {
	case !t.tries.pauses():
	case f.Held, t.tries.begun > f.Retry.Max, f.Now.Sub(t.tries.at) > f.Plan.LatestStart():
		result, _ := t.GiveUp(f.Now)
		return GaveUp{result}
	case t.tries.isDue(f.Now) && f.allowRun():
		t.tries = tries{begun: t.tries.begun + 1}
		return Start{t.record.Run, t.tries.begun}
	}
	return nil
}
