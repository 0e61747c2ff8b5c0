package mount

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// lateUnmountMax is how long the previous owner of an ext4 may need for its unmount, after its lease has ended.
const lateUnmountMax = 3 * time.Second

// unmountsSilently reports whether a kernel is known to unmount an ext4 that is shut down without a write. Before 6.15, Linux
// writes the superblock unless the mount is read-only. 6.1 can still make it read-only, but 6.12 refuses that.
func unmountsSilently(release string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(release, "%d.%d", &major, &minor)
	return major > 6 || major == 6 && (minor == 1 || minor >= 15)
}

// mayGetLateWrite reports whether the previous owner may have yet to write its superblock, if it has this kernel.
// Empty the cache of the device first.
func (v volume) mayGetLateWrite(release string) bool {
	if v.Type != "ext4" || v.Timeout > 0 || unmountsSilently(release) {
		return false
	}
	const needsRecovery = 4 // a clean unmount clears the bit
	var features [1]byte
	err := v.withDevice(0, func(fd int) error {
		_, err := unix.Pread(fd, features[:], extAt+extFeatures)
		return err
	})
	return err != nil || features[0]&needsRecovery != 0
}

// mountOptions makes ext4 stop at its first error, unless the app's own options say what to do then. By default the
// superblock decides, and mkfs writes "continue" there. ext2 and ext3 have the same option.
func (v volume) mountOptions() string {
	options := cmp.Or(v.Options, "defaults")
	isExt := v.Type == "ext2" || v.Type == "ext3" || v.Type == "ext4"
	if !isExt || strings.Contains(","+options, ",errors=") {
		return options
	}
	return options + ",errors=remount-ro"
}

// How does ext4 show that an error has stopped it? Before Linux 6.12 it turns read-only. From 6.12 to 6.14 it shuts itself
// down, and later versions show a mount option. A trial write would fit them all. But it would stop the file system of an
// idle app, if the connection to the disk is lost for a moment.

// isShutDown asks for an extended attribute, because ext4 refuses that after a shutdown, even if it has the answer in memory.
func isShutDown(file *os.File) bool {
	_, err := unix.Fgetxattr(int(file.Fd()), "trusted.regent", nil)
	return errors.Is(err, unix.EIO)
}

func showsEmergency(options string) bool {
	return slices.Contains(strings.Split(options, ","), "emergency_ro")
}
