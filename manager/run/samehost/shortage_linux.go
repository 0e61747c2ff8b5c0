package samehost

import (
	"fmt"
	"os"
	"path/filepath"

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
	case max(pressure("/proc/pressure/memory"), pressure(filepath.Join(version2.home(), "memory.pressure"))) >= pressureMin:
		return policy.ShortOfMemory
	case p.State == 'D' && pid != os.Getpid():
		return policy.ShortOfDisk
	}
	return policy.ShortOfProcessor
}

// pressure returns 0 if the kernel keeps no such file.
func pressure(path string) (percent float64) {
	_, _ = fmt.Sscanf(readText(path), "some avg10=%f", &percent)
	return percent
}
