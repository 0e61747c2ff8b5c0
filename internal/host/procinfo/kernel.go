package procinfo

import (
	"fmt"
	"path/filepath"
	"strings"
)

// Sysctl returns a setting of the kernel, such as kernel/osrelease.
func Sysctl(name string) string { return strings.TrimSpace(read("/proc/sys/" + name)) }

// BootID is new after each boot.
func BootID() string { return Sysctl("kernel/random/boot_id") }

// MemoryPressure returns the share of the last ten seconds, in percent, in which a process of the machine or of
// this cgroup has waited for memory.
func MemoryPressure(cgroup string) float64 {
	return max(pressure("/proc/pressure/memory"), pressure(filepath.Join(cgroup, "memory.pressure")))
}

// pressure returns 0 if the kernel keeps no such file.
func pressure(path string) (percent float64) {
	_, _ = fmt.Sscanf(read(path), "some avg10=%f", &percent)
	return percent
}
