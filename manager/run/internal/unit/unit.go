// Package unit runs a systemd service as an app. The node runs a stand-in process like any command, and the service lives
// only as long as that process. So a unit has the checks, logs and guards of a command. Three things hold the service:
//
//  1. The gate. A drop-in makes systemd skip every start, unless the stand-in holds the exclusive lock of a file.
//  2. The seal. Whoever kills the stand-in also empties the service's slice, without systemd: see samehost.Unit.
//  3. The tether. When the stand-in dies, the kernel kills the service's process groups. That needs no other process.
//
// The kernel kills a hung node at its deadline, and the stand-in with the node. So none of the three needs a clock.
package unit

import (
	"errors"
	"time"
)

// How long systemd may take.
const (
	AnswerMax = 2 * time.Second          // for a question that only informs
	WorkMax   = 20 * time.Second         // for one that decides about the unit, or for a daemon-reload
	forever   = time.Duration(1<<63 - 1) // somebody else limits the time
)

var errNoSystemd = errors.New("this machine does not run systemd. Give the app a command instead of a unit")
