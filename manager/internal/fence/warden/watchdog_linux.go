package warden

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/internal/fence/watchdog"
	"github.com/regent/regent/manager/local/samehost"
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
	settings, err := watchdog.Find(path)
	switch {
	case err != nil:
		return nil, err
	case settings != "":
		return openDevice(path)
	}
	o.Log.Warn("the watchdog is not a device: this is a dry run, and nothing will reset this machine", "watchdog", path)
	return os.OpenFile(path, os.O_RDWR|os.O_APPEND|unix.O_NONBLOCK, 0)
}

func openDevice(path string) (*os.File, error) {
	device, err := os.OpenFile(path, os.O_WRONLY, 0)
	for begin := time.Now(); errors.Is(err, unix.EBUSY) && time.Since(begin) < startMax; { // the previous warden may still have the device open
		time.Sleep(20 * time.Millisecond)
		device, err = os.OpenFile(path, os.O_WRONLY, 0)
	}
	switch {
	case errors.Is(err, unix.EBUSY):
		return nil, watchdog.Busy(path)
	case errors.Is(err, fs.ErrPermission):
		return nil, watchdog.Denied(path)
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
		write(device, watchdog.MagicClose)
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
