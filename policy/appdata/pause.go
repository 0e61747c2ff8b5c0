package appdata

import (
	"slices"
	"time"
)

// For how long may the holder pause an app, to take one instant of its data?

const (
	// pauseMin leaves time for the disk calls that the app has begun, because a freeze waits for them.
	pauseMin = 10 * time.Millisecond
	// An outsider may be a nightly backup, so a pause gets another chance after this time.
	outsiderFor = time.Minute
)

// Pauses is the account of one group on its holder. All standbys and all tries share it. The zero value is ready.
type Pauses struct {
	past []pause

	outsider   string // a file that has changed while the app stood still
	outsiders  int    // how often in a row
	outsiderAt time.Duration
}

type pause struct{ at, took time.Duration }

// Allowance is what the keys of the app allow.
type Allowance struct{ Max, Every time.Duration }

// Left returns how long the app may still stand for the present copy.
func (p *Pauses) Left(now time.Duration, a Allowance) time.Duration {
	// The next copy may be a little early.
	p.past = slices.DeleteFunc(p.past, func(old pause) bool { return now-old.at > a.Every*4/5 })
	left := a.Max * 19 / 20 // the timer that ends a pause may be late
	for _, old := range p.past {
		left -= old.took
	}
	return max(left, 0)
}

// Limit returns the time after which a pause must end, or 0 if it can't succeed. It leaves time for another try if it can.
func (p *Pauses) Limit(now time.Duration, a Allowance, needs time.Duration) time.Duration {
	left := p.Left(now, a)
	if left < needs+needs/8+pauseMin {
		return 0
	}
	return min(left, max(left/2, 3*needs+pauseMin))
}

// Note takes the result of a pause. The outsider is a file that has changed during it, or empty.
func (p *Pauses) Note(now, took time.Duration, outsider string) {
	p.past = append(p.past, pause{now, took})
	if outsider == "" || now-p.outsiderAt > outsiderFor {
		p.outsiders = 0
	}
	if outsider != "" {
		p.outsider, p.outsiderAt = outsider, now
		p.outsiders++
	}
}

// Outsider returns a file whose writer has spoiled the last two pauses, and so would spoil the next one. It is empty if there is none.
func (p *Pauses) Outsider(now time.Duration) string {
	if p.outsiders < 2 || now-p.outsiderAt > outsiderFor {
		return ""
	}
	return p.outsider
}
