package dircopy

// A directory that stays in the target takes its attributes from its twin, which rsync has made in the stage.

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
	capability = "security.capability"
	xattrMax   = 64 << 10 // the kernel's limit for a value, and for all names of a file
)

// localAttributes are prefixes of attributes that belong to a file system, and don't travel.
var localAttributes = []string{
	"trusted.SGI_ACL_", // XFS shows each ACL again under this name. Elsewhere it would be plain text, and outlive the ACL.
	"btrfs.",           // a setting such as compression, which other file systems refuse
}

func isLocal(attribute string) bool {
	return slices.ContainsFunc(localAttributes, func(prefix string) bool { return strings.HasPrefix(attribute, prefix) })
}

// hasCapability is a reason not to compare a file. If only its attributes differ, rsync duplicates the old file, and then sets
// the owner. That drops the capability, and rsync does not notice.
func (t *tree) hasCapability(path string) bool {
	d, name, err := t.parent(path)
	if err != nil {
		return false
	}
	_, err = unix.Lgetxattr(procPath(int(d))+"/"+name, capability, nil)
	return err == nil
}

// xattrs returns the extended attributes that travel, which include the ACLs.
func (d dir) xattrs() (map[string]string, error) {
	list := func(buffer []byte) (int, error) { return unix.Flistxattr(int(d), buffer) }
	return readXattrs(list, func(name string, buffer []byte) (int, error) { return unix.Fgetxattr(int(d), name, buffer) })
}

// xattrsOf does not open the file.
func (d dir) xattrsOf(file string) (map[string]string, error) {
	path := procPath(int(d)) + "/" + file
	list := func(buffer []byte) (int, error) { return unix.Llistxattr(path, buffer) }
	return readXattrs(list, func(name string, buffer []byte) (int, error) { return unix.Lgetxattr(path, name, buffer) })
}

func readXattrs(list func([]byte) (int, error), get func(string, []byte) (int, error)) (map[string]string, error) {
	size, err := list(nil)
	if err == unix.ENOTSUP || size == 0 {
		return nil, nil
	}
	buffer := make([]byte, xattrMax)
	size, err = list(buffer)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for name := range strings.FieldsFuncSeq(string(buffer[:size]), func(r rune) bool { return r == 0 }) {
		if isLocal(name) {
			continue
		}
		n, err := get(name, buffer)
		if err == unix.ENODATA { // the app has just removed it
			continue
		}
		if err != nil {
			return nil, err
		}
		all[name] = string(buffer[:n])
	}
	return all, nil
}

// topVersion has no mtime, and a checksum of the extended attributes as its ctime, because each stamp changes the times.
func topVersion(d dir) (version, error) {
	v, err := d.stat("")
	if err != nil {
		return v, err
	}
	all, err := d.xattrs()
	return asTop(v, all), err
}

func asTop(v version, attributes map[string]string) version {
	var sum checksum
	sum.add(fmt.Appendf(nil, "%q", attributes))
	v.mtime, v.ctime = 0, sum.value()
	return v
}

// namesSum changes when a user or a group of this machine gets a name or another number.
func namesSum() int64 {
	var sum checksum
	for _, path := range []string{"/etc/passwd", "/etc/group"} {
		text, _ := os.ReadFile(path) // a container may have none
		sum.add(text)
	}
	return sum.value()
}

// unlessDenied drops the error of a node that is not root, and so can't give files away or change those of others.
func unlessDenied(err error) error {
	if err == unix.EPERM && os.Geteuid() != 0 {
		return nil
	}
	return err
}

// adopt gives d the owner, the mode and the extended attributes of its twin.
func (d dir) adopt(twin dir, v version) error {
	wants, err := twin.xattrs()
	if err != nil {
		return err
	}
	return d.assume(wants, v)
}

// assume gives d these extended attributes, and the owner and the mode of a version.
func (d dir) assume(wants map[string]string, v version) error {
	if err := unlessDenied(unix.Fchown(int(d), v.user(), v.group())); err != nil {
		return err
	}
	has, err := d.xattrs()
	if err != nil {
		return err
	}
	d.allowWrites()
	for name := range has {
		if _, wanted := wants[name]; !wanted {
			if err := unlessDenied(unix.Fremovexattr(int(d), name)); err != nil {
				return err
			}
		}
	}
	// Values that shrink come first, because the room for the attributes of a file is small.
	growth := func(name string) int { return len(wants[name]) - len(has[name]) }
	for _, name := range slices.SortedFunc(maps.Keys(wants), func(a, b string) int { return growth(a) - growth(b) }) {
		value := wants[name]
		if old, ok := has[name]; ok && old == value {
			continue
		}
		if err := unlessDenied(unix.Fsetxattr(int(d), name, []byte(value), 0)); err != nil {
			return err
		}
		d.allowWrites() // an ACL sets the mode too
	}
	return d.setMode(v.permissions())
}

func (d dir) setMode(mode uint32) error { return unlessDenied(unix.Fchmod(int(d), mode)) }

func (d dir) setTime(mtime int64) error {
	return unlessDenied(unix.UtimesNanoAt(int(d), ".", timesFor(mtime), 0))
}

func timesFor(mtime int64) []unix.Timespec {
	return []unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(mtime)}
}
