package appdata

import (
	"time"

	"github.com/regent/regent/policy/node"
)

// When may a node start the app on an incomplete copy? Only when it has given up the holder.

// Fate is what a node knows of the holder.
type Fate int

// The fates.
const (
	Present  Fate = iota // it is up with its data, or its lease has not ended
	Left                 // it has shut down, or was last heard before the cluster was down, or is back without its data so far
	Crashed              // its regent has died, but its machine has not
	Lost                 // it has fallen silent while the cluster ran
	Emptied              // it is up, but its data has vanished
	Behind               // it is up, but its data is older than the copy
	Needless             // an operator has accepted the loss
)

// How long an app without a failover timeout waits for its holder.
const (
	ReturnWait  = 5 * time.Minute  // enough for a reboot
	RestartWait = 20 * time.Second // enough for a service manager to start regent again
)

// Forever is a wait that only the holder or an operator ends.
const Forever time.Duration = -1

// Patience describes the app that waits.
type Patience struct {
	Timeout   time.Duration // its failover timeout, or Forever; 0: it has none
	Commanded bool          // its next start is an operator's command, and no failover
	Database  bool          // the copy may be that of a running database, and the user has not accepted such copies
	Mixed     bool          // the copies of the group's members are from different moments
	Stranded  bool          // the holder has proven state of which there is no copy at all
}

// Wait returns how long after the holder's last sign of life the app waits for it.
func (p Patience) Wait(holder Fate) time.Duration {
	switch {
	case holder == Needless:
		return 0
	case holder == Present, p.Commanded, p.Database, p.Mixed, p.Stranded:
		return Forever
	case holder == Emptied:
		return 0
	case holder == Behind && p.Timeout != Forever: // no wait would bring its later data back
		return 0
	case p.Timeout != 0:
		return p.Timeout
	case holder == Left:
		return ReturnWait
	case holder == Crashed:
		return RestartWait
	}
	return 0
}

// MayHold reports whether a holder with this report has its data. Only a look in which it knew itself to be the holder can deny that.
func MayHold(holder node.Name, r Report) bool {
	return r.State != Unfit || r.Holds || r.Holder != holder
}

// Lacks reports whether the data with the report own is incomplete. The holder's report counts too, because
// the holder restarts the app even while the store does not answer.
func Lacks(own, holder Report) bool {
	return own.Incomplete || own.Final && holder.Holds && holder.Start > own.Start
}
