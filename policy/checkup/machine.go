// Package checkup (not for users) describes what a node finds on its own machine, and judges these facts for
// "regent doctor".
package checkup

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Machine is what a node has just found on its machine. Viewers may read it. So it has no arguments,
// users or environment of apps, and no error texts, which could quote them.
type Machine struct {
	Node     node.Name `json:"node"`
	Version  string    `json:"version"`
	System   System    `json:"system"`
	Clock    Clock     `json:"clock"`
	SlewPPM  *float64  `json:"slew_ppm"` // how much faster the time service makes the clock run; nil: unknown
	Warden   bool      `json:"warden"`
	Cgroups  bool      `json:"cgroups"` // the warden can kill processes that leave their process group
	Disk     Disk      `json:"disk"`
	Programs []Program `json:"programs"` // only the programs that can't start

	ProgramsHang bool `json:"programs_hang,omitempty"` // the search for the programs did not end in time

	Protection *Protection `json:"protection,omitempty"` // nil: the node has not tried to protect itself
}

// SyncFast is the longest fsync that the default lease is made for.
const SyncFast = 20 * time.Millisecond

// LeaseForVoter returns the lease that fits if every write must wait for one voter. That is so while another voter is
// down. An election needs as many syncs as the renewals of ten nodes.
func LeaseForVoter(sync, roundTrip time.Duration, nodes int) time.Duration {
	return policy.LeaseFor(sync*time.Duration(max(nodes, 10))/2 + roundTrip)
}

// Protection says what keeps a node working on a busy machine.
type Protection struct {
	Memory    bool `json:"memory"`    // its pages stay in memory
	OOM       bool `json:"oom"`       // it is the last choice of the OOM killer
	Processor bool `json:"processor"` // it gets the processor before its apps
}

// System describes the operating system and the hardware.
type System struct {
	OS     string `json:"os"`
	Arch   string `json:"arch"`
	Kernel string `json:"kernel"` // empty: unknown
	CPUs   int    `json:"cpus"`
}
