package mount

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

// Lookout finds disks that the kernel of this machine holds for somebody other than regent. The zero value is ready.
type Lookout struct {
	table    []entry
	searched time.Time
	tagged   map[string]*question[string] // the files of devices that are named by a tag. A search may read all disks of the machine
	bare     map[string]*question[bool]   // by the file of a device: it has no file system
}

// question is asked of disks, which may hang. Only one thread blocks then, and the last answer holds.
type question[T any] struct {
	asked   time.Time
	last    T
	pending chan T
}

// ask calls find unless it has done so after the given time. It waits for at most a second, and only once for each call.
func ask[T any](all map[string]*question[T], key string, after time.Time, find func() T) T {
	q := cmp.Or(all[key], new(question[T]))
	all[key] = q
	if q.pending == nil && !q.asked.After(after) {
		answer := make(chan T, 1)
		q.asked, q.pending = time.Now(), answer
		async.ReceiveWithin(context.Background(), async.Go(func() { answer <- find() }), time.Second)
	}
	select {
	case q.last = <-q.pending:
		q.pending = nil
	default:
	}
	return q.last
}

// searchEvery is how long the file of a tag is trusted while nothing is mounted or unmounted.
const searchEvery = 10 * time.Second

// Foreign returns a text for each app with such a disk.
func (l *Lookout) Foreign(disks map[policy.App][]config.Mount) map[policy.App]trouble.Trouble {
	if len(disks) == 0 {
		return nil
	}
	if l.tagged == nil {
		l.tagged, l.bare = map[string]*question[string]{}, map[string]*question[bool]{}
	}
	if table := self().mounts(); !slices.Equal(table, l.table) || time.Since(l.searched) > searchEvery {
		l.table, l.searched = table, time.Now()
	}
	before := records(anyRecord) // before the table, or the mount of a helper that ends meanwhile would have no record
	found, table := map[policy.App]trouble.Trouble{}, self().mounts()
	for app, mounts := range disks {
		// An exclusive open could make the mount of the app's own helper fail.
		mayOpen := !slices.ContainsFunc(before, func(r record) bool { return r.App == app && r.Failure == "" })
		for _, m := range mounts {
			v := volume{Mount: m, File: l.locate(m.Device)}
			if v.Number = numberOf(v.File); v.Number == 0 || v.isAmong(before) {
				continue
			}
			if use := v.use(table, mayOpen); use != "" && !l.isBare(v) && !v.isAmong(records(anyRecord)) { // a helper may have begun meanwhile
				found[app] = trouble.Trouble{
					Text:   fmt.Sprintf("%s is %s, but not by regent, so no node mounts that disk", m.Device, use),
					Advice: cureFor(use) + ", or correct mount.device and run: regent apply FILE",
				}
			}
		}
	}
	return found
}

func (l *Lookout) locate(device string) string {
	find := func() string { file, _ := locate(device); return file }
	if filepath.IsAbs(device) {
		return find()
	}
	return ask(l.tagged, device, l.searched, find)
}

// isBare reports whether a device is known to hold something other than a file system, such as swap space or a physical volume
// of LVM. Such a device is not the app's disk.
func (l *Lookout) isBare(v volume) bool {
	return !isDRBD(v.Number) && ask(l.bare, v.File, time.Now(), func() bool {
		if _, err := readHead(v.File); err != nil {
			return false
		}
		usage, err := blkid("-p", "-o", "value", "-s", "USAGE", v.File)
		return err == nil && usage != "" && usage != "filesystem"
	})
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
