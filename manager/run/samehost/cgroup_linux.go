package samehost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// checkCgroup returns an error if dir is not a cgroup (version 2) that this user has made. A
// missing directory is no error, because nothing runs in it.
func checkCgroup(dir string) error {
	info, err := os.Lstat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var in unix.Statfs_t
	if err := unix.Statfs(dir, &in); err != nil {
		return err
	}
	if owner := info.Sys().(*syscall.Stat_t).Uid; !info.IsDir() || in.Type != unix.CGROUP2_SUPER_MAGIC || int(owner) != os.Geteuid() {
		return fmt.Errorf("%s is not a cgroup of this user", dir)
	}
	return nil
}

// Kill sends SIGKILL to everything in the cgroup.
func (c Cgroup) Kill() {
	if c == "" {
		return
	}
	// Open the file without creating it: in another mount namespace the path may be something else.
	if f, err := os.OpenFile(filepath.Join(string(c), "cgroup.kill"), os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString("1")
		_ = f.Close()
	}
}

// Empty reports whether the cgroup has no living process. Zombies don't count. A missing cgroup is
// empty.
func (c Cgroup) Empty() bool {
	if c == "" {
		return true
	}
	text, err := os.ReadFile(filepath.Join(string(c), "cgroup.events"))
	if errors.Is(err, fs.ErrNotExist) {
		return true
	}
	return err == nil && strings.Contains(string(text), "populated 0")
}

// Remove removes the cgroup if it is empty. It retries, because the kernel may need a moment to
// notice that the cgroup is empty.
func (c Cgroup) Remove() {
	if c == "" {
		return
	}
	for range removeTries {
		if err := os.Remove(string(c)); err == nil || errors.Is(err, fs.ErrNotExist) {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

const removeTries = 20
