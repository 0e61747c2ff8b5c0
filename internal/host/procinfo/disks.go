package procinfo

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Mount is a line of proc_pid_mountinfo(5).
type Mount struct {
	ID, Parent   int
	Device       string // such as 8:1
	Root, Path   string // the directory of the file system, and where it is mounted
	Type, Source string
	Options      string // of the file system
}

// Mounts returns the mounts that a process sees.
func Mounts(pid int) []Mount { return parseMounts(read(procFile(pid, "mountinfo"))) }

func parseMounts(table string) (all []Mount) {
	for line := range strings.Lines(table) {
		head, tail, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		if h, t := strings.Split(head, " "), strings.Split(tail, " "); len(h) > 4 && len(t) > 2 {
			id, _ := strconv.Atoi(h[0])
			parent, _ := strconv.Atoi(h[1])
			all = append(all, Mount{id, parent, h[2], Unescape(h[3]), Unescape(h[4]), t[0], Unescape(t[1]), Unescape(t[2])})
		}
	}
	return all
}

var octal = lazy.Compile(`\\[0-3][0-7][0-7]`)

// Unescape decodes a field of mountinfo or fstab.
func Unescape(field string) string {
	return octal.ReplaceAllStringFunc(field, func(code string) string {
		n, _ := strconv.ParseUint(code[1:], 8, 8)
		return string([]byte{byte(n)})
	})
}

// MountOf returns the ID of the mount on which an open file lies, or -1.
func MountOf(pid, fd int) int {
	id := -1
	_, rest, _ := strings.Cut(fdInfo(pid, fd), "mnt_id:")
	_, _ = fmt.Sscan(rest, &id)
	return id
}

// HoldsLock reports whether a process has a lock through this descriptor.
func HoldsLock(pid, fd int) bool { return strings.Contains(fdInfo(pid, fd), "\nlock:") }

func fdInfo(pid, fd int) string { return read(procFile(pid, "fdinfo/"+strconv.Itoa(fd))) }

// Swaps returns the files and devices that are swap space.
func Swaps() []string { return pathsIn("/proc/swaps") }

// Exports returns the directories that this machine exports with NFS.
func Exports() []string { return pathsIn("/proc/fs/nfs/exports") }

func pathsIn(table string) (paths []string) {
	for line := range strings.Lines(read(table)) {
		if strings.HasPrefix(line, "/") { // the other lines are headings
			paths = append(paths, Unescape(strings.Fields(line)[0]))
		}
	}
	return paths
}

// DRBD is a device's entry in /proc/drbd.
type DRBD struct{ Connection, Disk, PeerDisk, Synced string }

// DRBDStates returns the states by the names of their devices.
func DRBDStates() map[string]DRBD { return parseDRBD(read("/proc/drbd")) }

var (
	drbdEntry  = lazy.Compile(`^ *(\d+): cs:(\S+)(?: ro:\S+ ds:(\w+)/(\w+))?`)
	drbdSynced = lazy.Compile(`sync'ed: *(\d+)`)
)

func parseDRBD(text string) map[string]DRBD {
	states := map[string]DRBD{}
	var name string
	for line := range strings.Lines(text) {
		if found := drbdEntry.FindStringSubmatch(line); found != nil {
			name = "drbd" + found[1]
			states[name] = DRBD{Connection: found[2], Disk: found[3], PeerDisk: found[4]}
		}
		if found := drbdSynced.FindStringSubmatch(line); found != nil {
			s := states[name]
			s.Synced = found[1]
			states[name] = s
		}
	}
	return states
}
