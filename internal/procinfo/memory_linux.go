package procinfo

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// Mappings returns the parts of a process's memory.
func Mappings(pid int) []*procfs.ProcMap {
	p, err := find(pid)
	if err != nil {
		return nil
	}
	all, _ := p.ProcMaps()
	return all
}

// UnchangedProgram returns the addresses of this program's read-only mappings that are still as in its file.
func UnchangedProgram() (all []procfs.ProcMap) {
	exe, _ := os.Readlink("/proc/self/exe")
	var begin, end uintptr
	var readOnly bool
	for line := range strings.Lines(read("/proc/self/smaps")) {
		// Each mapping begins with a line like this: 00401000-00cb5000 r-xp 00001000 fe:00 1234 /usr/bin/regent
		switch fields := strings.Fields(line); {
		case len(fields) > 1 && !strings.HasSuffix(fields[0], ":"):
			_, err := fmt.Sscanf(fields[0], "%x-%x", &begin, &end)
			readOnly = err == nil && strings.HasPrefix(fields[1], "r-") && slices.Contains(fields, exe)
		case len(fields) > 1 && (fields[0] == "Anonymous:" || fields[0] == "Swap:") && fields[1] != "0":
			readOnly = false // the loader has changed some pages, and these changes would be lost
		case readOnly && strings.HasPrefix(line, "VmFlags:"): // the last line of a mapping
			all = append(all, procfs.ProcMap{StartAddr: begin, EndAddr: end})
		}
	}
	return all
}
