package config

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/resource/drbd"
)

// Mount is a disk that moves with an app.
type Mount struct {
	Device  string // a path, or a tag such as UUID=…
	Path    string
	Type    string // empty: ext4 or XFS
	Options string
	Timeout time.Duration // the part of the lease for the unmount

	Disposable bool // the disk gets no stamp
}

// CanShutDown reports whether the kernel can stop the file system at once, so that the lease needs no time for the unmount.
func (m Mount) CanShutDown() bool { return m.Type == "" || m.Type == "ext4" || m.Type == "xfs" }

// Contains reports whether a file lies on the disk.
func (m Mount) Contains(file string) bool { return strings.HasPrefix(path.Clean(file)+"/", m.Path+"/") }

// HidesSystem reports whether the path is a directory that the system needs. It follows no links.
func (m Mount) HidesSystem() bool { return systemPath.MatchString(path.Clean(m.Path)) }

const (
	defaultUnmountTime = 3 * time.Second

	mountsMax    = 256  // of one app
	pathBytesMax = 4095 // Linux takes no longer path, and no longer list of mount options
)

// shortText is the field for a text that goes to the kernel.
func shortText(dst *string, what string) field {
	f := text(dst, what)
	read := f.read
	f.read = func(d *decoder, v tree.Value, key string) {
		d.checkLength(v, key)
		warnAboutExpansion(d, &v)
		read(d, v, key)
	}
	return f
}

func (d *decoder) checkLength(v tree.Value, key string) {
	if size := max(len(v.Text), len(v.Raw)); size > pathBytesMax {
		d.toleratef(v.At, "%s has %d bytes", key, size).Hint = fmt.Sprintf("use at most %d", pathBytesMax)
	}
}

func (m *Mount) keys() []key {
	return []key{
		{"device", shortText(&m.Device, "a device"), "A path, `UUID=…` or `LABEL=…`."},
		{"path", shortText(&m.Path, "a directory"), "Where the disk is mounted."},
		{"type", shortText(&m.Type, "a file system"), "The file system, unless it is ext4 or XFS."},
		{"options", shortText(&m.Options, "mount options"), "As for `mount -o`."},
		{"timeout", autoDuration(&m.Timeout, time.Millisecond), "The part of the lease for the unmount. `auto` is none for ext4 and XFS, and otherwise 3 s."},
		{"disposable", boolean(&m.Disposable).printIfUnset(func() bool { return !m.Disposable }, ""), "The app starts on whichever disk it finds."},
	}
}

// mounts returns the field for one mapping or a list.
func mounts(dst *[]Mount) field {
	format := func(m Mount) string { return inline(m.keys()).print() }
	f := bind(dst, "mapping, or a list", func(all []Mount) string { return "[" + join(all, format) + "]" },
		func(d *decoder, v tree.Value, what string) []Mount {
			items := []tree.Value{v}
			if v.IsList() && !v.IsMapping() {
				items = d.list(v, what)
			}
			if len(items) > mountsMax {
				d.toleratef(v.At, "%s lists %d disks", what, len(items)).Hint = fmt.Sprintf("an app can have at most %d", mountsMax)
			}
			all := convert(items, func(item tree.Value) Mount { return d.mount(item, what) })
			slices.SortStableFunc(all, func(a, b Mount) int { return cmp.Compare(a.Path, b.Path) }) // a disk comes before those inside it
			return all
		})
	f.keys = new(Mount).keys()
	return f.printIfUnset(func() bool { return len(*dst) == 0 }, "")
}

var (
	deviceName = lazy.Compile(`^(/[^/]|(PART)?(UUID|LABEL)=.)`)
	systemPath = lazy.Compile(`^/((proc|sys)(/.*)?|boot|dev|etc|run|tmp|usr|var|var/lib|(usr/)?(s?bin|lib|lib64))?$`)
	// With these options, mount(8) does something other than mounting the device itself.
	foreignOption = lazy.Compile(`(?:^|,)(r?bind|move|remount|loop|offset|sizelimit|nofail)(?:$|[,=])`)
	// The kernel gives these names in the order in which it finds the disks.
	numberedDevice = lazy.Compile(`^/dev/((s|v|xv)d[a-z]+\d*|nvme\d+n\d+(p\d+)?|dm-\d+)$`)
)

// skipsJournal returns the option with which a writable mount would not replay the journal, or "".
func (m Mount) skipsJournal() (option string) {
	readOnly := false
	for o := range strings.SplitSeq(m.Options, ",") {
		switch o {
		case "noload", "norecovery":
			option = o
		case "ro", "rw":
			readOnly = o == "ro"
		}
	}
	if readOnly {
		return ""
	}
	return option
}

func (d *decoder) mount(v tree.Value, what string) (m Mount) {
	before := len(d.errors)
	if v.IsMapping() {
		d.object(v, what, what+".", m.keys())
	}
	switch option := foreignOption.FindStringSubmatch(m.Options); {
	case len(d.errors) > before:
	case m.Device == "" || m.Path == "":
		d.errorf(v.At, "mount needs a device and a path").Hint = "write {device: /dev/disk/by-id/NAME, path: /srv/data}"
	case !deviceName.MatchString(m.Device):
		d.errorf(v.At, "mount: %q is not a block device", tree.Clip(m.Device)).Hint = "write its whole path, UUID=… or LABEL=…. A network file system belongs in /etc/fstab"
	case !path.IsAbs(m.Path):
		d.errorf(v.At, "mount: the path %q is not absolute", tree.Clip(m.Path)).Hint = "begin it with /"
	case m.HidesSystem():
		d.errorf(v.At, "mount: the path %q belongs to the system", tree.Clip(m.Path)).Hint = "use a directory of the app, such as /srv/data"
	case option != nil:
		d.errorf(v.At, "mount can't have the option %s", option[1]).Hint = "remove it. regent mounts only the device itself"
	case m.skipsJournal() != "":
		d.toleratef(v.At, "mount can't have the option %s without ro", m.skipsJournal()).Hint = "remove it. After a failover, the file system is damaged unless its journal is replayed"
	case numberedDevice.MatchString(m.Device):
		d.warnf(v.At, "mount: %s may be another disk on another machine, or after a reboot", tree.Clip(m.Device)).Hint = "use a name in /dev/disk/by-id, or UUID=…"
	case strings.HasPrefix(m.Device, "/dev/drbd"):
		d.warnf(v.At, "mount: %s: %s", tree.Clip(m.Device), drbd.Risk).Hint = drbd.WayOut
	}
	if m.Path = path.Clean(m.Path); m.Type == "auto" {
		m.Type = ""
	}
	if !m.CanShutDown() {
		m.Timeout = cmp.Or(m.Timeout, defaultUnmountTime)
	}
	if m.Timeout > 0 {
		d.config.at.cleanup = cmp.Or(d.config.at.cleanup, v.At)
	}
	return m
}

func (a *App) unmountTime() (sum time.Duration) {
	for _, m := range a.Mounts {
		sum += m.Timeout
	}
	return sum
}

// mountPoints has the first app that mounts a disk on each path.
type mountPoints map[string]policy.App

func (c *Config) mountPoints() mountPoints {
	points := mountPoints{}
	for _, a := range c.Apps {
		for _, m := range a.Mounts {
			points[m.Path] = cmp.Or(points[m.Path], a.Name)
		}
	}
	return points
}

// appAt returns the app whose disk contains a clean path, or "".
func (p mountPoints) appAt(file string) policy.App {
	for end := len(file); end > 0; end = strings.LastIndexByte(file[:end], '/') {
		if app := p[file[:end]]; app != "" {
			return app
		}
	}
	return ""
}

// listedMount is a disk with its app.
type listedMount struct {
	Mount
	app policy.App
	dir string // the path with a slash at its end, so that a sorted list has each disk just before those inside it
}

// checkMounts refuses a device or a path that is listed twice, and a disk inside the disk of another app.
func (d *decoder) checkMounts(c *Config) {
	refuse := func(m, other listedMount) {
		if len(d.errors) > maxReports {
			return
		}
		e := d.errorf(d.entryAt[entryID{"apps", string(m.app)}], "%s mounts %q on %q, but %s already mounts %q on %q",
			m.app, tree.Clip(m.Device), tree.Clip(m.Path), other.app, tree.Clip(other.Device), tree.Clip(other.Path))
		e.Hint = "list each disk once, and nested disks in one app. The key with keeps apps together"
	}
	var all []listedMount
	byDevice := map[string]listedMount{}
	for _, a := range c.Apps {
		for _, m := range a.Mounts {
			listed := listedMount{m, a.Name, m.Path + "/"}
			if other, twice := byDevice[m.Device]; twice {
				refuse(listed, other)
			} else {
				all, byDevice[m.Device] = append(all, listed), listed
			}
		}
	}
	slices.SortStableFunc(all, func(a, b listedMount) int { return cmp.Compare(a.dir, b.dir) })
	var outermost listedMount
	for i, m := range all {
		switch {
		case i == 0 || !strings.HasPrefix(m.dir, outermost.dir):
			outermost = m
		case m.dir == all[i-1].dir:
			refuse(m, all[i-1])
		case m.app != outermost.app:
			refuse(m, outermost)
		}
	}
}
