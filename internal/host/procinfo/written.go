package procinfo

// Which files does a process write to? These functions read only /proc, so no file system can hold them up.

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// remoteTypes has the file systems that several machines mount at once. Nobody can tell that of FUSE, so it counts.
var remoteTypes = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "gfs2", "ocfs2", "lustre", "afs", "9p", "virtiofs", "beegfs", "gpfs", "fuse"}

// IsRemote reports whether other machines can have the same file system at the same time.
func (m Mount) IsRemote() bool {
	kind, _, _ := strings.Cut(m.Type, ".")
	return slices.Contains(remoteTypes, kind)
}

// sharedByFUSE has the drivers of FUSE whose files are known to be on other machines.
var sharedByFUSE = []string{"sshfs", "glusterfs", "ceph-fuse", "rclone", "s3fs", "gcsfuse", "juicefs", "mfs", "moosefs", "seaweedfs"}

// IsShared is IsRemote for the question whether files would stay behind. There, the safe guess about FUSE is the opposite.
func (m Mount) IsShared() bool {
	kind, driver, _ := strings.Cut(m.Type, ".")
	return m.IsRemote() && (kind != "fuse" || slices.Contains(sharedByFUSE, driver))
}

// fleetingTypes has the file systems whose files end with the boot, or that only lead to others.
var fleetingTypes = []string{"tmpfs", "ramfs", "devtmpfs", "devpts", "hugetlbfs", "mqueue", "proc", "sysfs", "cgroup", "cgroup2", "autofs"}

// IsLocalDisk reports whether the files outlast a boot, and only this machine has them.
func (m Mount) IsLocalDisk() bool { return !m.IsShared() && !slices.Contains(fleetingTypes, m.Type) }

// MountAt returns the mount that has a path without links. It is empty if the table has none.
func MountAt(table []Mount, file string) (found Mount) {
	for _, m := range table { // a later mount hides an earlier one
		if _, ok := below(m.Path, file); ok && len(m.Path) >= len(found.Path) {
			found = m
		}
	}
	return found
}

func below(dir, file string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(file, strings.TrimSuffix(dir, "/"))
	return rest, ok && (rest == "" || rest[0] == '/')
}

// WrittenFile is a file that a process has open for writing.
type WrittenFile struct {
	Path     string // as the process sees it
	Mount    Mount  // the same
	IsOutput bool   // it is the standard output or the standard error
}

// PathsIn returns the paths that the file has in another table of mounts. A file inside a container may have none.
func (f WrittenFile) PathsIn(table []Mount) (all []string) {
	inMount, ok := below(f.Mount.Path, f.Path)
	if f.Mount.Type == "" || !ok { // a process in a chroot sees only a part of its mounts
		return []string{f.Path}
	}
	for _, m := range table {
		if rest, ok := below(m.Root, path.Join(f.Mount.Root, inMount)); ok && m.Device == f.Mount.Device {
			all = append(all, path.Join(m.Path, rest))
		}
	}
	if i := slices.Index(all, f.Path); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}

// MountTables reads the mounts of each namespace once. The zero value is ready.
type MountTables struct{ of map[string][]Mount }

// Of returns the mounts that a process sees.
func (t *MountTables) Of(pid int) []Mount {
	root, _ := os.Readlink(procFile(pid, "root")) // the table depends on it too
	key := Namespace(pid, "mnt") + root
	if _, known := t.of[key]; !known {
		if t.of == nil {
			t.of = map[string][]Mount{}
		}
		t.of[key] = Mounts(pid)
	}
	return t.of[key]
}

// WrittenFiles returns what a process has open for writing, except the files that are deleted. It skips those in seen,
// and adds the others there.
func WrittenFiles(pid int, tables *MountTables, seen map[string]bool) (all []WrittenFile) {
	descriptors, _ := Descriptors(pid)
	for _, fd := range descriptors {
		target, _ := os.Readlink(procFile(pid, "fd/"+strconv.Itoa(fd)))
		isDevice := strings.HasPrefix(target, "/dev/") && !strings.HasPrefix(target, "/dev/shm/")
		if !path.IsAbs(target) || isDevice || strings.HasSuffix(target, " (deleted)") || seen[target] {
			continue
		}
		var flags, mountID int
		_, rest, _ := strings.Cut(fdInfo(pid, fd), "flags:")
		_, _ = fmt.Sscanf(rest, "%o\nmnt_id: %d", &flags, &mountID)
		if flags&(os.O_WRONLY|os.O_RDWR) == 0 {
			continue
		}
		seen[target] = true
		file := WrittenFile{Path: target, IsOutput: fd == 1 || fd == 2}
		table := tables.Of(pid)
		if i := slices.IndexFunc(table, func(m Mount) bool { return m.ID == mountID }); i >= 0 {
			file.Mount = table[i]
		}
		all = append(all, file)
	}
	return all
}

// WritesRemotely returns a file on a network file system that one of the processes has open or mapped for writing, or "".
func WritesRemotely(pids []int) string {
	var tables MountTables
	seen := map[string]bool{}
	for _, pid := range pids {
		remote := slices.DeleteFunc(slices.Clone(tables.Of(pid)), func(m Mount) bool { return !m.IsRemote() })
		if len(remote) == 0 {
			continue
		}
		for _, f := range WrittenFiles(pid, &tables, seen) {
			if f.Mount.IsRemote() {
				return f.Path
			}
		}
		if file := mappedForWriting(read(procFile(pid, "maps")), remote); file != "" {
			return file
		}
	}
	return ""
}

// mappedForWriting reads proc_pid_maps(5). A mapping outlasts the descriptor of its file.
func mappedForWriting(maps string, on []Mount) string {
	for line := range strings.Lines(maps) {
		f := strings.Fields(line)
		if len(f) < 6 || len(f[1]) != 4 || f[1][1] != 'w' || f[1][3] != 's' {
			continue
		}
		var major, minor int
		_, _ = fmt.Sscanf(f[3], "%x:%x", &major, &minor)
		if slices.ContainsFunc(on, func(m Mount) bool { return m.Device == fmt.Sprintf("%d:%d", major, minor) }) {
			return f[5]
		}
	}
	return ""
}

// ErrorFile returns the file to which the standard error of a process leads, or "".
func ErrorFile(pid int) string {
	target, _ := os.Readlink(procFile(pid, "fd/2"))
	if !path.IsAbs(target) || strings.HasPrefix(target, "/dev/") {
		return ""
	}
	return target
}

// WorkDir returns the working directory of a process, or "". One inside a container is not the machine's.
func WorkDir(pid int) string {
	root, err := os.Stat(procFile(pid, "root"))
	own, ownErr := os.Stat("/")
	if err != nil || ownErr != nil || !os.SameFile(root, own) {
		return ""
	}
	dir, _ := os.Readlink(procFile(pid, "cwd"))
	return dir
}

// User returns the user under whom a process makes files, or -1.
func User(pid int) int {
	var unused int
	uid := -1
	_, rest, _ := strings.Cut(read(procFile(pid, "status")), "\nUid:")
	_, _ = fmt.Sscan(rest, &unused, &unused, &unused, &uid)
	return uid
}

// BoundElsewhere returns the directories that a bind mount shows again under a path for which counts() is true.
func BoundElsewhere(table []Mount, counts func(path string) bool) (sources []string) {
	for _, m := range table {
		if m.Root == "/" || !counts(m.Path) {
			continue
		}
		for _, whole := range table {
			if rest, ok := below(whole.Root, m.Root); ok && rest != "" && whole.Device == m.Device {
				sources = append(sources, path.Join(whole.Path, rest))
			}
		}
	}
	// A directory may be bound to itself.
	return slices.DeleteFunc(sources, func(dir string) bool { return MountAt(table, dir).Path == dir })
}
