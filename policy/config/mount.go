package config

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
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

const defaultUnmountTime = 3 * time.Second

func (m *Mount) keys() []key {
	return []key{
		{"device", text(&m.Device, "a device"), "The block device: a path, `UUID=…` or `LABEL=…`."},
		{"path", text(&m.Path, "a directory"), "Where the disk is mounted. The node creates this directory if it is missing."},
		{"type", text(&m.Type, "a file system"), "The file system. You need this key only if it is neither `ext4` nor `xfs`."},
		{"options", text(&m.Options, "mount options"), "Options as for `mount -o`, such as `\"noatime,nodev\"`."},
		{"timeout", duration(&m.Timeout, time.Millisecond), "The part of the `lease` that is reserved for the unmount. By default ext4 and XFS get none, and other types get `3s`."},
		{"disposable", boolean(&m.Disposable).printIfUnset(func() bool { return !m.Disposable }, ""), "With `true`, the app starts on whichever disk it finds, as with backup disks that you swap. The disk gets no [stamp](data.md)."},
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
			all := convert(items, func(item tree.Value) Mount { return d.mount(item, what) })
			slices.SortStableFunc(all, func(a, b Mount) int { return cmp.Compare(a.Path, b.Path) }) // a disk comes before those inside it
			return all
		})
	f.keys = new(Mount).keys()
	return f.printIfUnset(func() bool { return len(*dst) == 0 }, "")
}

var (
	deviceName = regexp.MustCompile(`^(/[^/]|(PART)?(UUID|LABEL)=.)`)
	systemPath = regexp.MustCompile(`^/((proc|sys)(/.*)?|boot|dev|etc|run|tmp|usr|var|var/lib|(usr/)?(s?bin|lib|lib64))?$`)
	// With these options, mount(8) does something other than mounting the device itself.
	foreignOption = regexp.MustCompile(`(?:^|,)(r?bind|move|remount|loop|offset|sizelimit|nofail)(?:$|[,=])`)
)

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
		d.errorf(v.At, "mount: %q is not a block device", m.Device).Hint = "write its whole path, UUID=… or LABEL=…. A network file system belongs in /etc/fstab"
	case !path.IsAbs(m.Path):
		d.errorf(v.At, "mount: the path %q is not absolute", m.Path).Hint = "begin it with /"
	case m.HidesSystem():
		d.errorf(v.At, "mount: the path %q belongs to the system", m.Path).Hint = "use a directory of the app, such as /srv/data"
	case option != nil:
		d.errorf(v.At, "mount can't have the option %s", option[1]).Hint = "remove it. regent mounts only the device itself"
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

// checkMounts refuses a device or a path that is listed twice, and a disk inside the disk of another app.
func (d *decoder) checkMounts(c *Config) {
	var seen []Mount
	var owners []policy.App
	for _, a := range c.Apps {
		at := d.entryAt[entryID{"apps", string(a.Name)}]
		if _, distributed := c.Spec(a.Name); !distributed && len(a.Mounts) > 0 && len(c.Specs) > 0 {
			d.warnf(at, "%s can't start: an app with mount must be in distributed", a.Name)
		}
		for _, m := range a.Mounts {
			for i, other := range seen {
				if m.Device == other.Device || m.Path == other.Path || owners[i] != a.Name && (m.Contains(other.Path) || other.Contains(m.Path)) {
					e := d.errorf(at, "%s mounts %q on %q, but %s already mounts %q on %q", a.Name, m.Device, m.Path, owners[i], other.Device, other.Path)
					e.Hint = "list each disk once, and nested disks in one app. The key with keeps apps together"
				}
			}
			seen, owners = append(seen, m), append(owners, a.Name)
		}
	}
}
