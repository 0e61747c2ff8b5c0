package status

import (
	"time"

	"github.com/regent/regent/internal/policy/phrase"
)

// Words about the data of an app.

// Lag returns how far the node's data is behind the owner's last stamp, or 0 if that is unknown.
func (c Candidate) Lag() time.Duration {
	if c.LagMS == nil {
		return 0
	}
	return time.Duration(*c.LagMS) * time.Millisecond
}

// LagWords continues the words "its data is". It is empty if the lag is unknown, or if the standing says more.
func (c Candidate) LagWords() string {
	switch {
	case c.LagMS == nil || c.Standing == StandingNoData:
		return ""
	case c.Lag() == 0:
		return "as new as the last stamp"
	}
	return phrase.Behind(c.Lag())
}
