package watchdog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

var errNoWatchdog = errors.New("this is not a watchdog device")

// Find checks a watchdog without opening it. It returns the device's directory in /sys, or "" for the file of a dry run.
func Find(path string) (settings string, _ error) {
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

// Try returns why a node could not boot with a watchdog. It does not open the device, because that would turn it on.
// held is the watchdog that the node has now, if any.
func Try(path, held string) error {
	settings, err := Find(path)
	if err != nil || path == held {
		return err
	}
	if unix.Access(path, unix.W_OK) != nil {
		return Denied(path)
	}
	if settings == "" {
		return nil
	}
	if class, _ := os.Readlink(settings + "/subsystem"); filepath.Base(class) != "watchdog" {
		return errNoWatchdog
	}
	if state, _ := os.ReadFile(settings + "/state"); string(state) == "active\n" && held == "" {
		return Busy(path)
	}
	return nil
}

// Busy is the error for a device that is open.
func Busy(path string) error {
	return fmt.Errorf("another program uses it, such as systemd or another node. Run: fuser -v %s", path)
}

// Denied is the error for a device that this user may not open.
func Denied(path string) error {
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
	return strings.Trim(string(start[:n]), Feed+MagicClose) == ""
}
