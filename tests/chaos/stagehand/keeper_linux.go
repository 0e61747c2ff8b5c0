package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const fiThaw = 0xc0045878 // FITHAW of linux/fs.h

// outliveTest ignores the signals that end a test. A keeper ends only when its standard input is closed.
func outliveTest() { signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE) }

// keepDisk mounts an image, and thaws it when the test has ended. Without that, the processes that wait
// for the disk could never end. The keeper must have its own mount namespace: the kernel then frees the
// loop device and the image when the last user is gone.
func keepDisk(image, dir string) error {
	outliveTest()
	out, err := exec.Command("mount", "-o", "loop,noatime", image, dir).CombinedOutput()
	if err = errors.Join(err, os.Remove(image)); err != nil {
		return fmt.Errorf("mount %s: %w: %s", image, err, out)
	}
	root, err := os.Open(dir)
	if err != nil {
		return err
	}
	held := hold()
	if err := unix.IoctlSetInt(int(root.Fd()), fiThaw, 0); err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL: not frozen
		return fmt.Errorf("thaw %s: %w", dir, err)
	}
	return held
}

// keepCgroup makes a cgroup, and removes it when the test and the processes in the cgroup have ended.
func keepCgroup(dir string) error {
	outliveTest()
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	held := hold()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if err := os.Remove(dir); !errors.Is(err, unix.EBUSY) || time.Now().After(end) {
			return errors.Join(held, err)
		}
	}
}
