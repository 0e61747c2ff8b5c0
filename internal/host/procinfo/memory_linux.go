package procinfo

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mapping is a part of a process's memory.
type Mapping struct {
	Begin, End    uintptr
	Access        string // such as r-xp
	Device, Inode uint64
	Path          string
}

// parseMapping takes a line like this: 00401000-00cb5000 r-xp 00001000 fe:00 1234 /usr/bin/regent
func parseMapping(line string) (m Mapping, ok bool) {
	fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 6)
	if len(fields) < 5 {
		return m, false
	}
	var major, minor uint32
	_, err := fmt.Sscanf(fields[0]+" "+fields[3], "%x-%x %x:%x", &m.Begin, &m.End, &major, &minor)
	if err != nil {
		return m, false
	}
	m.Access, m.Device = fields[1], unix.Mkdev(major, minor)
	if len(fields) > 5 {
		m.Path = strings.TrimLeft(fields[5], " ")
	}
	m.Inode, err = strconv.ParseUint(fields[4], 10, 64)
	return m, err == nil
}

// parseMappings skips bad lines, and spends no time on those without the given text.
func parseMappings(table, with string) (all []Mapping) {
	for line := range strings.Lines(table) {
		if !strings.Contains(line, with) {
			continue
		}
		if m, ok := parseMapping(line); ok {
			all = append(all, m)
		}
	}
	return all
}

// Mappings returns the files that a process has mapped.
func Mappings(pid int) []Mapping { return parseMappings(read(procFile(pid, "maps")), " /") }

// WritableMappings returns the files that a process can change through its memory.
func WritableMappings(pid int) []Mapping { return writableMappings(read(procFile(pid, "maps"))) }

func writableMappings(table string) []Mapping {
	all := parseMappings(table, "s ") // the last letter of a shared mapping's access
	return slices.DeleteFunc(all, func(m Mapping) bool { return !strings.Contains(m.Access, "w") || !strings.HasSuffix(m.Access, "s") })
}

// DirectInodes returns the files that a process has open with O_DIRECT.
func DirectInodes(pid int) (inodes []uint64) {
	descriptors, _ := Descriptors(pid) // it may have ended
	for _, fd := range descriptors {
		var position, flags int64
		if _, err := fmt.Sscanf(fdInfo(pid, fd), "pos: %d\nflags: %o", &position, &flags); err != nil || flags&unix.O_DIRECT == 0 {
			continue
		}
		var s unix.Stat_t
		if unix.Stat(procFile(pid, "fd/"+strconv.Itoa(fd)), &s) == nil {
			inodes = append(inodes, s.Ino)
		}
	}
	return inodes
}

// UnchangedProgram returns this program's read-only mappings that are still as in its file.
func UnchangedProgram() (all []Mapping) {
	exe, _ := os.Readlink("/proc/self/exe")
	var m Mapping
	var readOnly bool
	for line := range strings.Lines(read("/proc/self/smaps")) {
		switch fields := strings.Fields(line); {
		case len(fields) > 1 && !strings.HasSuffix(fields[0], ":"): // the first line of a mapping
			m, _ = parseMapping(line)
			readOnly = strings.HasPrefix(m.Access, "r-") && slices.Contains(fields, exe)
		case len(fields) > 1 && (fields[0] == "Anonymous:" || fields[0] == "Swap:") && fields[1] != "0":
			readOnly = false // the loader has changed some pages, and these changes would be lost
		case readOnly && strings.HasPrefix(line, "VmFlags:"): // the last line of a mapping
			all = append(all, m)
		}
	}
	return all
}
