package status

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy/node"
)

// Words about the data of an app.

// DataNotChecked is the error of a candidate with StandingUnchecked that can't tell yet whether it has the app's data.
const DataNotChecked = "the nodes have not looked at the app's data yet"

// DataNotNamed is the error of a candidate with StandingNoData that could not check the app's data.
const DataNotNamed = "its file lacks the key data, which other nodes have. Copy their file there, and run: regent apply"

const dataWords = "waits for its data. On "

// WaitsForData is the error of an app that no node can run. The candidate has StandingNoData.
func WaitsForData(c Candidate) string { return fmt.Sprintf(dataWords+"%s: %s", c.Node, c.Error) }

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
	return Behind(c.Lag())
}

// Behind returns a lag in words.
func Behind(lag time.Duration) string {
	return max(lag.Round(time.Second), time.Second).String() + " behind"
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
