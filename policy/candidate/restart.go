package candidate

import "time"

// When does a replica call a function again that has crashed?

const (
	restartPauseMin = time.Second
	restartPauseMax = 30 * time.Second // well below crashGap, so that the status sees the loop
	ranWellAfter    = time.Minute
)

// restarts is the pause of one candidate after its crashes. Other replicas try the function meanwhile.
type restarts struct {
	pause time.Duration
	at    time.Duration // the end of the pause
}

func (r *restarts) crashed(startedAt, now time.Duration) {
	if now-startedAt >= ranWellAfter {
		r.pause = 0
	}
	r.pause = min(max(2*r.pause, restartPauseMin), restartPauseMax)
	r.at = now + r.pause
}
