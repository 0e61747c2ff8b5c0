package mount

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy/config"
)

// volume is a configured disk, as it was found on this machine. Path has no links, and Type is set.
type volume struct {
	config.Mount

	File   string // of the device
	Number uint64 // of the device
	Serial uint64 // of regent's own mount: see serial. 0: unknown

	hasMMP bool
	uuid   string // of the file system; may be empty
}

// has reports whether a mount shows this volume. btrfs has device numbers of its own.
func (v volume) has(e entry) bool {
	return e.device == v.Number || !v.CanShutDown() && strings.HasPrefix(e.source, "/dev/") && numberOf(e.source) == v.Number
}

// serial tells one mount of a device from the next, or is 0. The IDs of mounts can't do that, because they are reused.
func (v volume) serial() uint64 {
	var st unix.Stat_t
	name := kernelName(v.Number)
	if name == "" || unix.Stat(filepath.Join("/sys/fs", v.Type, name), &st) != nil {
		return 0
	}
	return st.Ino
}

// kernelName returns a name such as "sdb1" or "dm-3", or "".
func kernelName(device uint64) string {
	link, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(device), unix.Minor(device)))
	if err != nil {
		return ""
	}
	return filepath.Base(link)
}

// replaced reports whether regent's mount is gone, and somebody else has mounted the device since.
func (v volume) replaced() bool {
	now := v.serial()
	return v.Serial != 0 && now != 0 && now != v.Serial
}

// mounts returns regent's mount, and then its copies.
func (v volume) mounts() []entry { return v.mountsIn(allMounts()) }

func (v volume) mountsIn(table []entry) []entry {
	all := slices.DeleteFunc(slices.Clone(table), func(e entry) bool { return !v.has(e) })
	if v.replaced() || v.Serial == 0 && !slices.ContainsFunc(all, func(e entry) bool { return e.path == v.Path }) {
		return nil
	}
	return all
}

// inUse reports whether the kernel holds the device, as it does for a mount in any namespace.
func (v volume) inUse() bool {
	err := v.withDevice(unix.O_EXCL, func(int) error { return nil })
	return errors.Is(err, unix.EBUSY) || err != nil && (v.serial() != 0 || len(v.mounts()) > 0)
}

func (v volume) withDevice(flags int, use func(fd int) error) error {
	fd, err := unix.Open(v.File, unix.O_RDONLY|unix.O_CLOEXEC|flags, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	return use(fd)
}

// emptyCache drops the blocks that another machine may have changed since they were read.
func (v volume) emptyCache() error {
	if err := v.withDevice(0, func(fd int) error { return unix.IoctlSetInt(fd, unix.BLKFLSBUF, 0) }); err != nil {
		return fmt.Errorf("can't empty the cache of %s: %w", v.Device, err)
	}
	return nil
}

// flushMetadata writes the blocks that ext4 leaves in the cache of the device. A shutdown does not discard them, so
// the kernel would write them seconds later. It reports whether that has worked, and logs a failure.
func (v volume) flushMetadata() bool {
	if v.Type != "ext4" {
		return true
	}
	err := v.withDevice(0, unix.Fsync)
	if err != nil {
		tell(noted, fmt.Sprintf("can't write the metadata of %s: %v. Run: dmesg", v.Path, err))
	}
	return err == nil
}

// disk is a volume that regent has mounted. Any goroutine may call shutDown, but only one the other methods.
type disk struct {
	volume

	wasWritable, unsaved bool

	mu   sync.Mutex
	root *os.File // nil: not open
	down bool
}

// open is the only source of the descriptor for the shutdown. It accepts only a directory on the volume's own
// device, which nothing used before regent mounted it. Call it with mu held, or before the disk is shared.
func (d *disk) open(mounts []entry) {
	for _, e := range mounts {
		dir, err := os.OpenFile(e.reachablePath(), os.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			continue
		}
		var st unix.Stat_t
		onDevice := unix.Fstat(int(dir.Fd()), &st) == nil && uint64(st.Dev) == d.Number
		if d.has(e) && mountIDOfFile(dir) == e.id && (onDevice || !d.CanShutDown()) && !d.replaced() {
			d.root = dir
			return
		}
		_ = dir.Close()
	}
}

func mountIDOfFile(f *os.File) int { return procinfo.MountOf(os.Getpid(), int(f.Fd())) }

func (d *disk) close() {
	_ = d.root.Close()
	d.root = nil
}

// shutDown stops the file system as a power failure would, and reports whether that has worked.
func (d *disk) shutDown() bool {
	const withoutFlush = 2
	request := uint(0x8004587d) // XFS_IOC_GOINGDOWN and EXT4_IOC_SHUTDOWN
	if strings.HasPrefix(runtime.GOARCH, "ppc") || strings.HasPrefix(runtime.GOARCH, "mips") {
		request = 0x4004587d
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.down && d.root != nil && d.CanShutDown() {
		d.down = unix.IoctlSetPointerInt(int(d.root.Fd()), request, withoutFlush) == nil && d.flushMetadata()
	}
	return d.down
}

// fault returns why the mount is of no use any more.
func (d *disk) fault() error {
	if d.root == nil {
		return nil
	}
	var st unix.Statfs_t
	if _, err := d.root.Stat(); errors.Is(err, unix.EIO) { // XFS has shut itself down
		return unix.EIO
	}
	if unix.Fstatfs(int(d.root.Fd()), &st) == nil {
		if st.Flags&unix.ST_RDONLY == 0 {
			d.wasWritable = true
		} else if d.wasWritable {
			return unix.EROFS
		}
	}
	id, table := mountIDOfFile(d.root), self().mounts()
	i := slices.IndexFunc(table, func(e entry) bool { return e.id == id })
	if i < 0 && mountIDOfPath(d.Path) != id {
		return errors.New("somebody has unmounted it")
	}
	if d.Type == "ext4" && (isShutDown(d.root) || i >= 0 && showsEmergency(table[i].options)) {
		return errors.New("ext4 has stopped after an error. Run: dmesg")
	}
	return nil
}

// lack returns a text for the status if the disk is full, and otherwise "".
func (d *disk) lack() string {
	var st unix.Statfs_t
	if d.root == nil || unix.Fstatfs(int(d.root.Fd()), &st) != nil || st.Flags&unix.ST_RDONLY != 0 {
		return ""
	}
	const nearlyNothing = 16 << 20 // bytes. Writes fail before the last block is used
	switch block := uint64(st.Bsize); {
	case st.Bavail*block < min(nearlyNothing, st.Blocks*block/100):
		return fmt.Sprintf("the disk on %s is full", d.Path)
	case st.Files > 0 && st.Ffree == 0:
		return fmt.Sprintf("the disk on %s is full: it has no free inode", d.Path)
	}
	return ""
}

// save writes all data, and makes each copy of the mount read-only. Unlike an unmount, it can be cut short by shutDown.
func (d *disk) save() error {
	if d.root == nil {
		return nil
	}
	if err := unix.Syncfs(int(d.root.Fd())); err != nil && !d.unsaved { // a broken file system must be unmounted too
		d.unsaved = true
		tell(noted, fmt.Sprintf("can't save all data on %s: %v. Run: dmesg", d.Path, err))
	}
	return d.makeReadOnly()
}

// makeReadOnly returns only an error that another attempt may cure.
func (d *disk) makeReadOnly() error {
	if err := unix.Mount("", fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), d.root.Fd()), "", unix.MS_REMOUNT|unix.MS_RDONLY, ""); errors.Is(err, unix.EBUSY) {
		return errors.New("it is busy: a file is still open for writing")
	}
	return nil
}

// unmount makes one attempt. It succeeds only if the kernel has let go of the device.
func (d *disk) unmount() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.down && d.root != nil && d.Type == "ext4" { // see unmountsSilently
		if err := d.makeReadOnly(); err != nil {
			return err
		}
	}
	mounts := d.mounts()
	d.close()
	for _, e := range slices.Backward(mounts) {
		if failure := e.unmount(); err == nil {
			err = failure
		}
	}
	if !d.inUse() || d.replaced() {
		return nil
	}
	d.open(d.mounts())
	return cmp.Or(err, errors.New("the device is still busy, perhaps in another mount namespace"))
}

// users returns the other processes that keep the disk busy.
func (d *disk) users() []process {
	table := allMounts()
	mounts := d.mountsIn(table)
	if d.root != nil { // after "umount -l", no table has this mount
		mounts = append(mounts, entry{id: mountIDOfFile(d.root), device: d.Number})
	}
	sockets := socketsOn(mounts)
	for _, e := range d.lower(table) {
		mounts = append(mounts, entry{id: e.id}) // without its device, which others may use elsewhere
	}
	return slices.DeleteFunc(otherProcesses(), func(p process) bool {
		// The search of another helper touches this disk for a moment.
		return len(mounts) == 0 || !p.uses(mounts) && !p.hasAny(sockets) || procinfo.CommandLine(int(p)) == processName+"\x00"
	})
}
