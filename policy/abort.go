package policy

import "time"

// Abort describes a node that must end its process, because a killed app in Go has not returned.
type Abort struct {
	Waited    time.Duration // since the app should have returned
	Fenced    bool          // the node has lost its lease, or its right to run that app
	OthersRun bool          // the other apps have not stopped yet
}

// Due reports whether the process must end now. A node that still may run the app first stops its other apps.
func (a Abort) Due() bool {
	const forHistory, forOthers = 200 * time.Millisecond, 5 * time.Second
	return a.Fenced || a.Waited > forOthers || a.Waited > forHistory && !a.OthersRun
}
