package procinfo

import (
	"fmt"
	"strings"
)

// Sysctl returns a setting of the kernel, such as kernel/osrelease.
func Sysctl(name string) string { return strings.TrimSpace(read("/proc/sys/" + name)) }

// BootID is new after each boot.
func BootID() string { return Sysctl("kernel/random/boot_id") }

// MemoryPressure returns the share of the last ten seconds, in percent, in which a process of the machine has waited for memory.
func MemoryPressure() float64 { return ParsePressure(read("/proc/pressure/memory")) }

// ParsePressure returns 0 for no text, as from a kernel that keeps no such file.
func ParsePressure(text string) (percent float64) {
	_, _ = fmt.Sscanf(text, "some avg10=%f", &percent)
	return percent
}
