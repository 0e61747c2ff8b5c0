package mount

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// Lookout finds disks that the kernel of this machine holds for somebody other than regent. The zero value is ready.
type Lookout struct {
	table    string
	searched time.Time
	tagged   map[string]string // the files of devices that are named by a tag. A search may read all disks of the machine
}

// searchEvery is how long the file of a tag is trusted while nothing is mounted or unmounted.
const searchEvery = 10 * time.Second

// Foreign returns a text for each app with such a disk.
func (l *Lookout) Foreign(disks map[policy.App][]config.Mount) map[policy.App]string {
	if len(disks) == 0 {
		return nil
	}
	if table := readText(self().file("mountinfo")); table != l.table || time.Since(l.searched) > searchEvery {
		*l = Lookout{table, time.Now(), map[string]string{}}
	}
	found, table, before := map[policy.App]string{}, self().mounts(), records(anyRecord)
	for app, mounts := range disks {
		// An exclusive open could make the mount of the app's own helper fail.
		mayOpen := !slices.ContainsFunc(before, func(r record) bool { return r.App == app && r.Failure == "" })
		for _, m := range mounts {
			v := volume{Mount: m, File: l.locate(m.Device)}
			if v.Number = numberOf(v.File); v.Number == 0 || v.isAmong(before) {
				continue
			}
			if use := v.use(table, mayOpen); use != "" && !v.isAmong(records(anyRecord)) { // a helper may have begun meanwhile
				found[app] = fmt.Sprintf("%s is %s, but not by regent, so no node starts the app. %s, or correct mount.device and reload", m.Device, use, cureFor(use))
			}
		}
	}
	return found
}

func (l *Lookout) locate(device string) string {
	file, known := l.tagged[device]
	if !known {
		if file, _ = locate(device); !filepath.IsAbs(device) {
			l.tagged[device] = file
		}
	}
	return file
}

func (v volume) isAmong(all []record) bool {
	return slices.ContainsFunc(all, func(r record) bool {
		return slices.ContainsFunc(r.Volumes, func(own volume) bool { return own.Number == v.Number && !own.replaced() })
	})
}

const (
	mountedUnseen = "still mounted, in another mount namespace or after umount -l"
	openedAlone   = "in use, as by fsck or mkfs"
)

func cureFor(use string) string {
	if use == mountedUnseen || use == openedAlone {
		return "End the processes that use it"
	}
	return "Unmount it"
}

// use says how the kernel holds the device, or a device on top of it, such as that of multipath. It is empty if
// the device is free. The disk of the machine's root is no shared disk, but a typo.
func (v volume) use(table []entry, mayOpen bool) string {
	if mounts := slices.DeleteFunc(slices.Clone(table), func(e entry) bool { return !v.has(e) }); len(mounts) > 0 {
		if slices.ContainsFunc(mounts, func(e entry) bool { return e.path == "/" }) {
			return ""
		}
		return "already mounted on " + mounts[0].path
	}
	name := kernelName(v.Number)
	for _, fileSystems := range []string{"/sys/fs/ext4/", "/sys/fs/xfs/"} {
		if _, err := os.Stat(fileSystems + name); err == nil && name != "" {
			return mountedUnseen
		}
	}
	if partitions, _ := filepath.Glob("/sys/class/block/" + name + "/*/partition"); len(partitions) > 0 && name != "" {
		return "" // it is not the app's file system
	}
	uppers, _ := os.ReadDir("/sys/class/block/" + name + "/holders")
	for _, upper := range uppers {
		v.File = "/dev/" + upper.Name()
		v.Number = parseDevice(readText("/sys/class/block/" + upper.Name() + "/dev"))
		if use := v.use(table, mayOpen); use != "" {
			return use
		}
	}
	if len(uppers) == 0 && mayOpen && !isDRBD(v.Number) && v.staysBusy() {
		return openedAlone
	}
	return ""
}

// staysBusy looks twice, because udev and other nodes of this machine open the device for a moment too. A device that hangs
// is not busy: nobody can write to it.
func (v volume) staysBusy() bool {
	busy := func() bool { return errors.Is(v.withDevice(unix.O_EXCL, func(int) error { return nil }), unix.EBUSY) }
	select {
	case r := <-examinations.DoChan(v.File, func() (any, error) {
		if !busy() {
			return false, nil
		}
		time.Sleep(tick)
		return busy(), nil
	}):
		return r.Val.(bool)
	case <-time.After(time.Second):
		return false
	}
}
