package appdata

import (
	"fmt"
	"slices"
	"time"
)

// For how long may the holder pause an app, to take one instant of its data? And when does it try again after a pause in vain?

const (
	// pauseMin leaves time for the disk calls that the app has begun, because a freeze waits for them.
	pauseMin = 10 * time.Millisecond

	// If nothing shows that the cause of a pause in vain has gone, the next one waits so long. The wait doubles with each.
	backoffMin = 2 * time.Minute
	backoffMax = 16 * time.Minute
	// After so many instants in a row, a pause in vain may have been bad luck.
	steadyRun = 3
)

// Spoiler is why a pause has given no instant.
type Spoiler int

// The spoilers.
const (
	TooSlow Spoiler = iota + 1 // the time was over
	Escaped                    // a file has changed that the pause has not covered, or whose writer it has not stopped
)

// Pauses is the account of one group on its holder. All standbys and all tries share it. The zero value is ready.
type Pauses struct {
	past []pause
	run  int // the pauses in a row that have given an instant
	vain vainPause

	lately [steadyRun]time.Duration // how long the last good ones took, the newest first
}

type pause struct{ at, took time.Duration }

// vainPause is the last one, unless a later one has given an instant.
type vainPause struct {
	Spoiler
	at, max   time.Duration
	count     int // in a row
	wasSteady bool
}

// Allowance is what the keys of the app allow.
type Allowance struct{ Max, Every time.Duration }

// Load is what a pause would meet.
type Load struct {
	Needs  time.Duration
	IsCalm bool // what has escaped the last pause can't do that again
}

// Left returns how long the app may still stand for the present copy.
func (p *Pauses) Left(now time.Duration, a Allowance) time.Duration {
	// The next copy may be a little early.
	p.past = slices.DeleteFunc(p.past, func(old pause) bool { return now-old.at > a.Every*4/5 })
	left := usable(a.Max)
	for _, old := range p.past {
		left -= old.took
	}
	return max(left, 0)
}

// IsSpent reports whether a further pause like the recent ones might not get enough time. It says no again within an interval.
func (p *Pauses) IsSpent(now time.Duration, a Allowance) bool {
	left := p.Left(now, a)
	used := usable(a.Max) - left
	return left < 2*used
}

// Limit returns the time after which a pause must end, or 0 if it can't succeed.
func (p *Pauses) Limit(now time.Duration, a Allowance, needs time.Duration) time.Duration {
	left := p.Left(now, a)
	if left < withMargin(needs) {
		return 0
	}
	return left
}

// usable leaves a little, because the timer that ends a pause may be late.
func usable(pauseMax time.Duration) time.Duration { return pauseMax * 19 / 20 }

func withMargin(needs time.Duration) time.Duration { return needs + needs/8 + pauseMin }

// Reset ends the wait after a pause in vain.
func (p *Pauses) Reset() { p.vain = vainPause{} }

// Note takes the time of a pause.
func (p *Pauses) Note(now, took time.Duration) { p.past = append(p.past, pause{now, took}) }

// Succeeded says that the last pause has given an instant.
func (p *Pauses) Succeeded(took time.Duration) {
	p.run++
	p.vain = vainPause{}
	copy(p.lately[1:], p.lately[:])
	p.lately[0] = took
}

// Failed says that it has given none.
func (p *Pauses) Failed(now time.Duration, a Allowance, why Spoiler) {
	p.vain = vainPause{Spoiler: why, at: now, max: a.Max, count: p.vain.count + 1, wasSteady: p.run >= steadyRun}
	p.run = 0
}

// doubled returns a wait for the present number of pauses in vain.
func (v vainPause) doubled(first time.Duration) time.Duration {
	const doublingsMax = 10
	return min(min(first, backoffMin)<<min(v.count-1, doublingsMax), backoffMax)
}

func (v vainPause) counts(now time.Duration) bool {
	return v.count > 0 && now-v.at < v.doubled(backoffMin)
}

// WasTooSlow reports whether only the clock may say that reading has become quicker. The processor's time has misled before.
func (p *Pauses) WasTooSlow(now time.Duration) bool {
	return p.vain.counts(now) && p.vain.Spoiler == TooSlow
}

// BacksOff reports whether the next pause would be in vain like the last one.
func (p *Pauses) BacksOff(now time.Duration, a Allowance, l Load) bool {
	v := p.vain
	switch {
	case !v.counts(now) || a.Max > v.max:
		return false
	case v.Spoiler == Escaped && l.IsCalm:
		return false
	case now-v.at < v.doubled(a.Every):
		return true
	case v.Spoiler == TooSlow:
		return l.Needs+l.Needs/2 > a.Max
	}
	return !v.wasSteady
}

// Warning returns "" unless each of the last good pauses has used most of the time.
func (p *Pauses) Warning(bytes int64, pauseMax time.Duration) string {
	return PauseWarning(bytes, slices.Min(p.lately[:]), pauseMax)
}

// PauseWarning returns "" unless a little more data, or a busier machine, would end the instants.
// Its figures are rough, so that the text changes neither with each copy nor with each machine.
func PauseWarning(bytes int64, needs, pauseMax time.Duration) string {
	isBeyond := needs > 0 && withMargin(needs) > usable(pauseMax)
	if needs <= pauseMax*3/5 && !isBeyond {
		return ""
	}
	unit := int64(1)
	for bytes/unit >= 100 {
		unit *= 10
	}
	text := "its %s of busy data are near the limit for instants, because reading them takes most of the copy_pause of %v. %s"
	if isBeyond {
		text = "its %s of busy data are beyond the limit for instants, because they can't be read within the copy_pause of %v. %s"
	}
	return fmt.Sprintf(text, SizeWords(bytes/unit*unit), pauseMax, ToGetInstants(needs, pauseMax))
}

// ToGetInstants is the way out for data that needs so long to be read.
func ToGetInstants(needs, pauseMax time.Duration) string {
	enough := (max(2*needs, pauseMax) + time.Second).Truncate(time.Second)
	return fmt.Sprintf("Raise copy_pause to %v, or put the data on a shared disk, or let the database replicate itself", enough)
}

// Fragility says whether pauses end a program. The freezer makes some of its calls fail with EINTR. The zero value is ready.
type Fragility struct{ ends int }

// EndsAfterPause is how soon after a pause an end counts as its result.
const EndsAfterPause = time.Second

// One end may be chance.
const fragileEnds = 2

// End is an end of the program that nobody has asked for.
type End struct {
	AfterPause bool
	Pauses     int // that this run has had
}

// Note also lets the pauses begin again if the program ends without them.
func (f *Fragility) Note(e End) {
	const survivedMax = 20 // a run that has outlived more pauses has not ended for the same reason as the one before
	switch {
	case !e.AfterPause:
		f.ends = 0
	case e.Pauses > survivedMax:
		f.ends = 1
	default:
		f.ends++
	}
}

// Learn takes the verdict of the holder, so that the app need not end on each node.
func (f *Fragility) Learn(isFragile bool) {
	if isFragile {
		f.ends = fragileEnds
	} else if f.IsFragile() {
		f.ends = 0
	}
}

// IsFragile reports whether the app must not be paused.
func (f Fragility) IsFragile() bool { return f.ends >= fragileEnds }
