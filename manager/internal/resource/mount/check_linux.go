package mount

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/config"
)

// answerMax is how long a device may take to show its first blocks.
const answerMax = 5 * time.Second

// Check returns why this machine could not mount the disk now. It only reads.
func Check(m config.Mount, needs Needs) error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("can't mount %s: %w. Run the node as root", m.Device, fs.ErrPermission)
	}
	if ns := process(1).namespace(); needs.ForUnit && ns != "" && ns != self().namespace() {
		return fmt.Errorf("the unit would not see %s, because the node has a mount namespace of its own. Remove settings such as PrivateTmp from the node's service", m.Path)
	}
	limit := answerMax
	if needs.Hurry {
		limit = time.Second
	}
	_, err := examineWithin(limit, m)
	return lacks.Join(slices.DeleteFunc(lacks.Split(err), func(err error) bool {
		_, unseen := errors.AsType[unseenError](err)
		return errors.Is(err, errUnread) || unseen && needs.ComesLater
	})...)
}

// LacksMMP reports whether the disk is usable, and would not refuse a second mount by itself.
func LacksMMP(m config.Mount) bool {
	v, err := examineWithin(time.Second/2, m)
	return err == nil && !v.hasMMP
}

// UUID returns the identity of the file system that this machine sees on the device, or "".
func UUID(m config.Mount) string {
	v, _ := examineWithin(answerMax, m)
	return v.uuid
}

// unseenError says that a device is missing, or can't be read or written.
type unseenError struct{ error }

// examinations lets a device that hangs block only one thread.
var examinations singleflight.Group

// errUnread says that an examination has found no fault, but has left the device closed.
var errUnread = errors.New("the device was not read")

func examineWithin(limit time.Duration, m config.Mount) (volume, error) {
	select {
	case r := <-examinations.DoChan(fmt.Sprint(m), func() (any, error) { return examine(m) }):
		return r.Val.(volume), r.Err
	case <-time.After(limit):
		return volume{}, fmt.Errorf("the device %s hangs: it does not answer. Check the connection to the disk, and run: dmesg", m.Device)
	}
}

func examine(m config.Mount) (v volume, err error) {
	v.Mount = m
	if v.Path = resolved(m.Path); v.HidesSystem() {
		return v, fmt.Errorf("%s leads to %s, which belongs to the system. Use a directory of the app", m.Path, v.Path)
	}
	var badPath error
	if info, err := os.Stat(v.Path); err == nil && !info.IsDir() || errors.Is(err, unix.ENOTDIR) {
		badPath = fmt.Errorf("%s is not a directory. Correct mount.path", m.Path)
	}
	tags, err := v.probe()
	if err = lacks.Join(badPath, v.refuseListed(tags), err); err != nil {
		return v, err
	}
	switch v.Type = tags["TYPE"]; {
	case tags["USAGE"] != "filesystem":
		return v, fmt.Errorf("the device %s has no file system that blkid can read (found: %s). Check its name: regent never formats a disk", m.Device, cmp.Or(v.Type, tags["PTTYPE"], "nothing"))
	case m.Type != "" && m.Type != v.Type:
		return v, fmt.Errorf("the device %s has the file system %s, not %s. Correct mount.device or mount.type", m.Device, v.Type, m.Type)
	case m.Type == "" && !v.CanShutDown():
		return v, fmt.Errorf("the device %s has the file system %s, which needs a longer lease. Add type: %[2]s to the mount, and restart the node", m.Device, v.Type)
	}
	held := heldVolumes() // both before and after the table, because a helper may begin or end meanwhile
	table := self().mounts()
	held = append(held, heldVolumes()...)
	return v, v.refuseMounted(slices.DeleteFunc(table, func(e entry) bool {
		// A mount below a disk of regent goes with that disk.
		return slices.ContainsFunc(held, func(h volume) bool { return h.has(e) || h.Contains(e.path) && e.path != h.Path })
	}))
}

// resolved follows the links in the part of a path that exists.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil || path == filepath.Dir(path) {
		return target
	}
	return filepath.Join(resolved(filepath.Dir(path)), filepath.Base(path))
}

// probe finds the device, and returns what blkid(8) reads on it.
func (v *volume) probe() (tags map[string]string, err error) {
	if v.File, err = locate(v.Device); err != nil {
		return nil, err
	}
	if v.Number = numberOf(v.File); v.Number == 0 {
		return nil, fmt.Errorf("%s is not a block device. Correct mount.device", v.Device)
	}
	if isDRBD(v.Number) && !isHelper {
		return nil, errUnread
	}
	head, err := readHead(v.File)
	if isDRBD(v.Number) && errors.Is(err, unix.EMEDIUMTYPE) {
		return nil, unseenError{fmt.Errorf("%s is not primary, and regent does not support DRBD. Put the app's data elsewhere, as on a shared disk", v.Device)}
	}
	if err != nil {
		return nil, unseenError{fmt.Errorf("can't read the device %s: %w. Connect the disk to this machine", v.Device, err)}
	}
	out, err := blkid("-p", "-o", "export", v.File)
	tags = map[string]string{}
	for line := range strings.SplitSeq(out, "\n") {
		name, value, _ := strings.Cut(line, "=")
		tags[name] = strings.ReplaceAll(value, `\`, "")
	}
	tags["PARTUUID"], tags["PARTLABEL"] = tags["PART_ENTRY_UUID"], tags["PART_ENTRY_NAME"]
	v.hasMMP, v.uuid = tags["TYPE"] == "ext4" && head.hasMMP(), tags["UUID"]
	return tags, cmp.Or(head.refuse(v.Mount, tags["TYPE"]), err)
}

// udevLink returns the link that udev makes for a tag. It leaves a path as it is.
func udevLink(device string) string {
	if filepath.IsAbs(device) {
		return device
	}
	tag, value, _ := strings.Cut(device, "=")
	return "/dev/disk/by-" + strings.ToLower(tag) + "/" + strings.Trim(value, `"`)
}

// locate returns the file of a device. For a tag it prefers udev's link, which knows about multipath.
func locate(device string) (string, error) {
	file := udevLink(device)
	if !filepath.IsAbs(device) && numberOf(file) == 0 {
		var err error
		if file, err = blkid("-c", os.DevNull, "-o", "device", "-t", device); err != nil {
			return "", err
		}
		if all := strings.Fields(file); len(all) > 1 {
			return "", fmt.Errorf("several devices have %s: %s. Name one by its path", device, strings.Join(all, ", "))
		}
	}
	if _, err := os.Stat(file); err != nil {
		return "", unseenError{fmt.Errorf("the device %s is missing. Connect the disk to this machine, or correct mount.device", device)}
	}
	return resolved(file), nil
}

// numberOf returns 0 unless the file is a block device.
func numberOf(file string) uint64 {
	var st unix.Stat_t
	if unix.Stat(file, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return 0
	}
	return uint64(st.Rdev)
}

func (v volume) refuseMounted(table []entry) error {
	for _, e := range table {
		if v.has(e) || v.Contains(e.path) {
			return fmt.Errorf("%s is already mounted on %s, and regent does not hold that mount. Unmount it, or correct the key mount", e.source, e.path)
		}
	}
	return nil
}

var mountSetting = lazy.Compile(`(?m)^\s*(?:What|Where)\s*=\s*(.*\S)`)

// refuseListed returns an error if systemd could mount the disk on a standby. The option noauto does not
// prevent that, because RequiresMountsFor= ignores it.
func (v volume) refuseListed(tags map[string]string) error {
	isOurs := func(name string) bool {
		if tag, value, _ := strings.Cut(name, "="); !filepath.IsAbs(name) {
			return name == v.Device || value != "" && strings.EqualFold(tags[tag], strings.Trim(value, `"`))
		}
		return name == v.Device || filepath.Clean(name) == v.Path || strings.HasPrefix(name, "/dev/") && v.Number != 0 && numberOf(name) == v.Number
	}
	listedIn := func(file string) error {
		return fmt.Errorf("%s or %s is in %s, so a standby could mount the disk. Remove it there, and run: systemctl daemon-reload", v.Device, v.Path, file)
	}
	for line := range strings.Lines(readText("/etc/fstab")) {
		if words := strings.Fields(line); len(words) > 1 && words[0][0] != '#' && (isOurs(procinfo.Unescape(words[0])) || isOurs(procinfo.Unescape(words[1]))) {
			return listedIn("/etc/fstab")
		}
	}
	for _, dir := range []string{"/etc/systemd/system", "/run/systemd/system", "/run/systemd/generator", "/usr/local/lib/systemd/system", "/lib/systemd/system"} {
		units, _ := filepath.Glob(dir + "/*.mount")
		for _, unit := range units {
			if slices.ContainsFunc(mountSetting.FindAllStringSubmatch(readText(unit), -1), func(found []string) bool { return isOurs(found[1]) }) {
				return listedIn(unit)
			}
		}
	}
	return nil
}

func blkid(args ...string) (string, error) {
	const nothingFound = 2
	out, status, err := runTool("blkid", nil, args...)
	if status == nothingFound {
		return "", nil
	}
	return out, err
}

// runTool runs a program of util-linux, which inherits the lock, if there is one.
func runTool(name string, lock *os.File, args ...string) (output string, status int, _ error) {
	var path string
	for _, dir := range []string{"/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/", ""} {
		if path == "" {
			path, _ = exec.LookPath(dir + name)
		}
	}
	if path == "" {
		return "", 0, fmt.Errorf("the program %s is missing. Install util-linux", name)
	}
	r, w, err := os.Pipe()
	if err != nil {
		return "", 0, err
	}
	defer func() { _ = r.Close() }()
	child, err := samehost.StartProcess(path, append([]string{name}, args...), &os.ProcAttr{Dir: "/", Env: []string{"LC_ALL=C"}, Files: []*os.File{cmp.Or(lock, r), w, w}})
	if _ = w.Close(); err != nil {
		return "", 0, err
	}
	text, _ := io.ReadAll(r)
	state, err := child.Wait()
	if output = strings.TrimSpace(string(text)); err == nil && !state.Success() {
		err = errors.New(cmp.Or(strings.Join(strings.Fields(output), " "), name+": "+state.String()))
	}
	return output, state.ExitCode(), err
}
