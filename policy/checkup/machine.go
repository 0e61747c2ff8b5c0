// Package checkup (not for users) describes what a node finds on its own machine, and judges these facts for
// "regent doctor".
package checkup

import (
	"strings"
	"time"
	"unicode"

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

// Program is a program of an app that can't start, or another thing that the app lacks.
type Program struct {
	App   policy.App `json:"app"`
	Key   string     `json:"key"` // the key in the app's configuration, such as command or floating_ip
	Name  string     `json:"name"`
	Fault Fault      `json:"fault"`
	Why   string     `json:"why,omitempty"` // for BadUnit, Unusable and NotPermitted: the cause and the way out
}

// Fault says why a program can't start.
type Fault string

// The faults. A newer node may send others.
const (
	Missing       Fault = "missing"
	NotExecutable Fault = "not_executable"
	NoInterpreter Fault = "no_interpreter"
	NoDirectory   Fault = "no_directory"
	NoUser        Fault = "no_user"
	Unguarded     Fault = "unguarded" // the disk can be mounted, but has neither mmp nor a watchdog
	Escapes       Fault = "escapes"   // the program can start, but regent can't stop its work
	BadUnit       Fault = "bad_unit"
	Unusable      Fault = "unusable"      // something else that the app needs, such as an address
	NotPermitted  Fault = "not_permitted" // like Unusable, but the examining process only lacks a right
)

// ProgramName returns the part of a command that may leave its machine. People sometimes write a whole
// shell line as the first item, so the name ends at the first space or "=".
func ProgramName(command []string) string {
	if len(command) == 0 {
		return ""
	}
	if i := strings.IndexFunc(command[0], func(r rune) bool { return r == '=' || unicode.IsSpace(r) }); i >= 0 {
		return command[0][:i] + "…"
	}
	return command[0]
}
