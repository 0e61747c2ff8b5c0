package samehost

import (
	"os"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
)

// pressureMin is the share of the last ten seconds, in percent, from which waiting for memory counts as a shortage.
// A wait of one second is enough.
const pressureMin = 8

// Shortage guesses why a node on this machine has just stood still. It reads no disk.
func Shortage(pid int) policy.Shortage {
	p, _ := Find(pid)
	switch {
	case p.State == 'T' || p.State == 't':
		return policy.Suspended
	case max(procinfo.MemoryPressure(), cgroup.Home().MemoryPressure()) >= pressureMin:
		return policy.ShortOfMemory
	case p.State == 'D' && pid != os.Getpid():
		return policy.ShortOfDisk
	}
	return policy.ShortOfProcessor
}
