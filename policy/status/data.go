package status

import (
	"fmt"
	"time"

	"github.com/regent/regent/internal/policy/phrase"
	"github.com/regent/regent/policy/node"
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

// WhyNotAccept says why the data of a node can't be accepted now, or returns "". A job may have an owner whose runs are refused.
func (a *App) WhyNotAccept(n node.Name) string {
	switch {
	case a.rank(n) < 0:
		return fmt.Sprintf("%s is not in the list of %s", n, a.Name)
	case a.Node == n && a.Job == nil:
		return fmt.Sprintf("%s is %s on %s, so that data is the current one already", a.Name, a.State, n)
	case a.Node != "" && a.Node != n:
		return fmt.Sprintf("%s is %s on %s, with its current data. To give that data up, run first: regent stop %[1]s", a.Name, a.State, a.Node)
	case a.Cause == CauseProof:
		return fmt.Sprintf("%s may still run. See: regent why %[1]s", a.Name)
	}
	return ""
}
