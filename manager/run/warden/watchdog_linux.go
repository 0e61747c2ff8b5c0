package warden

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
)

const watchdogFD = samehost.SocketFD + 1

// deviceTimeout leaves room for a slew, because softdog is a timer of the kernel.
const deviceTimeout = policy.WatchdogTimeout - time.Second

// openWatchdog turns the watchdog on. It runs in the node.
func openWatchdog(o Options) (*os.File, error) {
	if left := o.Groups.Survivors(); len(left) > 0 { // opening the device would feed the watchdog
		return nil, fmt.Errorf("process %d of %s is left from before the restart of this node, and survives SIGKILL. Reboot this machine", left[0].Survivor(), left[0].App)
	}
	path := o.Node.Watchdog
	settings, err := findWatchdog(path)
	switch {
	case err != nil:
		return nil, err
	case settings != "":
		return openDevice(path)
	}
	o.Log.Warn("the watchdog is not a device: this is a dry run, and nothing will reset this machine", "watchdog", path)
	return os.OpenFile(path, os.O_RDWR|os.O_APPEND|unix.O_NONBLOCK, 0)
}

var errNoWatchdog = errors.New("this is not a watchdog device")

// findWatchdog checks a watchdog without opening it. It returns the device's directory in /sys, or "" for the file of a dry run.
func findWatchdog(path string) (settings string, _ error) {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return "", fmt.Errorf("%w. If this machine has no watchdog, run: modprobe softdog", err)
	}
	switch kind := stat.Mode & unix.S_IFMT; {
	case kind == unix.S_IFIFO, kind == unix.S_IFREG && hasOnlyFeeds(path):
		return "", nil
	case kind != unix.S_IFCHR:
		return "", errNoWatchdog
	}
	number := uint64(stat.Rdev)
	settings = fmt.Sprintf("/sys/dev/char/%d:%d", unix.Major(number), unix.Minor(number))
	if number == unix.Mkdev(10, 130) { // /dev/watchdog is a second name of the first watchdog
		settings = "/sys/class/watchdog/watchdog0"
	}
	if text, _ := os.ReadFile(settings + "/nowayout"); string(text) == "1\n" {
		return "", errors.New("it can't be turned off, so every stop of the node would reset the machine. Load its driver with nowayout=0")
	}
	return settings, nil
}

// TryWatchdog returns why a node could not boot with a watchdog. It does not open the device, because that would turn it on.
// held is the watchdog that the node has now, if any.
func TryWatchdog(path, held string) error {
	settings, err := findWatchdog(path)
	if err != nil || path == held {
		return err
	}
	if unix.Access(path, unix.W_OK) != nil {
		return errWatchdogDenied(path)
	}
	if settings == "" {
		return nil
	}
	if class, _ := os.Readlink(settings + "/subsystem"); filepath.Base(class) != "watchdog" {
		return errNoWatchdog
	}
	if state, _ := os.ReadFile(settings + "/state"); string(state) == "active\n" && held == "" {
		return errWatchdogBusy(path)
	}
	return nil
}

func errWatchdogBusy(path string) error {
	return fmt.Errorf("another program uses it, such as systemd or another node. Run: fuser -v %s", path)
}

func errWatchdogDenied(path string) error {
	return fmt.Errorf("permission denied. Run as root: chown %d %s", os.Geteuid(), path)
}

// hasOnlyFeeds reports whether a file begins only with the characters that a feeder writes. A dry run
// uses a regular file as the watchdog, and this check keeps it from writing into an unrelated file.
func hasOnlyFeeds(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	start := make([]byte, 64)
	n, _ := f.Read(start)
	return strings.Trim(string(start[:n]), feed+magicClose) == ""
}

func openDevice(path string) (*os.File, error) {
	device, err := os.OpenFile(path, os.O_WRONLY, 0)
	for begin := time.Now(); errors.Is(err, unix.EBUSY) && time.Since(begin) < startMax; { // the previous warden may still have the device open
		time.Sleep(20 * time.Millisecond)
		device, err = os.OpenFile(path, os.O_WRONLY, 0)
	}
	switch {
	case errors.Is(err, unix.EBUSY):
		return nil, errWatchdogBusy(path)
	case errors.Is(err, fs.ErrPermission):
		return nil, errWatchdogDenied(path)
	case err != nil:
		return nil, err
	}
	fd, want := int(device.Fd()), int(policy.WatchdogTimeout.Seconds())
	info, err := unix.IoctlGetWatchdogInfo(fd)
	if err != nil {
		_ = device.Close()
		return nil, fmt.Errorf("this is not a watchdog device: %w", err)
	}
	setErr := unix.IoctlSetPointerInt(fd, unix.WDIOC_SETTIMEOUT, int(deviceTimeout.Seconds()))
	if setErr != nil { // only hardware has a shortest timeout, and it has its own clock
		setErr = unix.IoctlSetPointerInt(fd, unix.WDIOC_SETTIMEOUT, want)
	}
	got, err := unix.IoctlGetUint32(fd, unix.WDIOC_GETTIMEOUT)
	if cmp.Or(setErr, err) != nil || int(got) > want || info.Options&unix.WDIOF_MAGICCLOSE == 0 {
		write(device, magicClose)
		_ = device.Close()
		return nil, fmt.Errorf("it can't reset the machine within %v after the node is killed. To get another watchdog, run: modprobe softdog", policy.WatchdogTimeout)
	}
	return device, nil
}

// turnOffWhenGone turns the watchdog off as soon as the node, its distributed apps and its mounts are gone. The
// warden must call wait() before it exits.
func (w *warden) turnOffWhenGone() (wait func()) {
	groups, complete := w.known.Select(func(g samehost.Group) bool { return !g.Local })
	if w.feeder == nil || !complete {
		return func() {}
	}
	warning := time.AfterFunc(time.Second, func() {
		w.log.Error("the watchdog will reset this machine, unless the killed processes end in the next seconds")
	})
	go func() {
		samehost.AwaitGone(w.pidfd, groups)
		for !w.releaseDisks() {
			time.Sleep(feedEvery)
		}
		warning.Stop()
		w.feeder.close()
	}()
	return func() { <-w.feeder.off }
}
