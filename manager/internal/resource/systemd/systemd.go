// Package systemd has what the packages unit and compose share: the connection to systemd, the files of a gate, the
// auxiliary units and the tripwire.
//
// The node runs a stand-in process like any command, and the app lives only as long as that process. So the app has the checks,
// logs and guards of a command. Three things hold the app:
//
//  1. The gate. systemd refuses every start, unless a stand-in lives and has opened the gate.
//  2. The seal. Whoever kills the stand-in also empties the app's slice, without systemd: see samehost.Unit.
//  3. The tripwire. When the stand-in dies, the kernel kills the app's process groups. That needs no other process.
//
// The kernel kills a hung node at its deadline, and the stand-in with the node. So none of the three needs a clock.
package systemd

import (
	"errors"
	"time"
)

// How long systemd may take.
const (
	AnswerMax = 2 * time.Second          // for a question that only informs
	WorkMax   = 20 * time.Second         // for one that decides about the unit, or for a daemon-reload
	Forever   = time.Duration(1<<63 - 1) // somebody else limits the time
)

// Tick is how often regent looks at the app's processes.
const Tick = 100 * time.Millisecond

// InterruptionMax is how long health checks pause for an app that is down while its stand-in lives.
const InterruptionMax = 20 * time.Minute

// Patience returns how long systemd may take to say whether an app could start. Without a hurry, it is as long as a start would wait.
func Patience(hurry bool) time.Duration {
	if hurry {
		return AnswerMax
	}
	return WorkMax
}

var errNoSystemd = errors.New("this machine does not run systemd. Give the app a command instead of a unit")
