package mount

import (
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/drbd"
)

// isDRBD reports whether only the node that mounts a device may open it. DRBD promotes no node while a peer reads.
func isDRBD(device uint64) bool { return unix.Major(device) == 147 }

// DRBDDevices returns all DRBD devices of this machine. It opens none.
func DRBDDevices() (all drbd.Devices) {
	dirs, _ := filepath.Glob("/sys/block/drbd[0-9]*") // the pattern is valid
	if len(dirs) == 0 {
		return nil
	}
	states := procinfo.DRBDStates()
	for _, dir := range dirs {
		name := filepath.Base(dir)
		all = append(all, drbd.Device{Name: name, State: drbd.State(states[name])})
	}
	return all
}

// LiesOn reports whether a disk is the given device, or a layer above it, such as that of LVM. It opens no device.
func LiesOn(m config.Mount, d drbd.Device) bool {
	number := numberOf(udevLink(m.Device))
	return number != 0 && isAbove(kernelName(number), d.Name)
}

func isAbove(upper, lower string) bool {
	if upper == lower {
		return true
	}
	below, _ := os.ReadDir("/sys/class/block/" + upper + "/slaves") // a partition has no such directory
	return slices.ContainsFunc(below, func(e os.DirEntry) bool { return isAbove(e.Name(), lower) })
}
