// Package drbd (not for users) words the warnings about DRBD devices. regent does not support them: docs/disks.md says why.
package drbd

import (
	"fmt"
	"strings"
)

// The risk of each DRBD device, and the way out.
const (
	Risk   = "regent does not support DRBD, so a move to another machine can lose acknowledged writes"
	WayOut = "keep the app on one node until its data is elsewhere, as on a shared disk"
)

// Device is a DRBD device of one machine.
type Device struct {
	Name string // the kernel's, such as drbd0
	State
}

// State is a device's entry in /proc/drbd. It is empty with DRBD 9, which lists no devices there.
type State struct {
	Connection     string
	Disk, PeerDisk string
	Synced         string // the whole percent of a resync
}

// lack says why one side may miss writes. It is empty if both are current, or if the state is unknown.
func (s State) lack() string {
	const current, diskless = "UpToDate", "Diskless"
	switch {
	case s == State{}, s.Disk == current && s.PeerDisk == current:
		return ""
	case s.Connection == "Unconfigured":
		return "is down"
	case s.Synced != "":
		return "is catching up, at " + s.Synced + " %"
	case s.Disk == diskless:
		return "has lost its disk"
	case s.PeerDisk == diskless:
		return "has a peer without a disk"
	case s.Connection == "StandAlone", s.Connection == "WFConnection", s.PeerDisk == "DUnknown":
		return "is disconnected"
	}
	return fmt.Sprintf("has the disks %s/%s", s.Disk, s.PeerDisk)
}

// Devices are those of one app, or all others of a machine.
type Devices []Device

// namedMax keeps heartbeats small.
const namedMax = 4

func list(items []string, between string) string {
	if len(items) <= namedMax {
		return strings.Join(items, between)
	}
	return fmt.Sprintf("%s (and %d more)", strings.Join(items[:namedMax], between), len(items)-namedMax)
}

// Unsupported returns the remark that holds while there is a device, or "".
func (all Devices) Unsupported() string {
	if len(all) == 0 {
		return ""
	}
	var files []string
	for _, d := range all {
		files = append(files, "/dev/"+d.Name)
	}
	return fmt.Sprintf("%s: %s", list(files, ", "), Risk)
}

// Behind returns the remark about the devices whose two disks are not both current, or "".
func (all Devices) Behind() string {
	var lacks []string
	for _, d := range all {
		if lack := d.lack(); lack != "" {
			lacks = append(lacks, "/dev/"+d.Name+" "+lack)
		}
	}
	if len(lacks) == 0 {
		return ""
	}
	return "DRBD is not in sync: " + list(lacks, ", ")
}

// What to do about Unsupported, and about Behind.
const (
	IfUnsupported = "If an app uses it, " + WayOut
	IfBehind      = "Move no app that uses it, and see: drbdadm status"
)
