package appdata

import (
	"time"

	"github.com/regent/regent/policy"
)

// The first copy from a new holder compares all files, and costs more than the move itself. No app waits for it.
// So it yields to the rounds of the other apps in a drain, but for no longer than a usual copy would have taken to come.

const (
	deferralMax = 10 * time.Second
	roundGap    = 300 * time.Millisecond // between the rounds of two moves
)

// Deferral is the part of one standby. The zero value has seen no holder.
type Deferral struct {
	since policy.Epoch
	ends  time.Duration
}

// Until returns the time before which no copy begins. The node has last heard of a round of any app at lastRound.
func (d *Deferral) Until(now time.Duration, next Source, lastRound time.Duration) time.Duration {
	if d.since != 0 && next.Since != d.since {
		d.ends = now + min(next.Every, deferralMax)
	}
	d.since = next.Since
	isNeeded := next.Round.ID != 0 || next.Unfit || next.Final != 0
	if isNeeded || next.Holder == "" {
		return 0
	}
	return min(d.ends, lastRound+roundGap)
}
