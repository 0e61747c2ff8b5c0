package storage

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
)

func deviceOf(dir fs.FileInfo) uint64 { return dir.Sys().(*syscall.Stat_t).Dev }

func identify(f *os.File) (id appdata.FileID) {
	if info, err := f.Stat(); err == nil {
		id.Inode = info.Sys().(*syscall.Stat_t).Ino
	}
	var x unix.Statx_t
	if unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &x) == nil && x.Mask&unix.STATX_BTIME != 0 {
		id.Born = time.Unix(x.Btime.Sec, int64(x.Btime.Nsec)).UnixNano()
	}
	return id
}

func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}

// pin opens the directory once more, for hasMoved. It may return nil.
func (o *opened) pin() (f *os.File) {
	if o.root != nil {
		_ = orAsOwner(o.info, func() (err error) {
			f, err = o.root.OpenFile(".", unix.O_PATH, 0)
			return err
		})
	}
	return f
}

// hasMoved reports whether the pinned directory still exists, but no longer has this path.
func (o *opened) hasMoved(pin *os.File) bool {
	old, err := pin.Stat()
	return err == nil && old.Sys().(*syscall.Stat_t).Nlink > 0 && (o.root == nil || !os.SameFile(old, o.info))
}

// giveToOwner does nothing unless the node runs as root.
func giveToOwner(f *os.File, dir fs.FileInfo) {
	owner := dir.Sys().(*syscall.Stat_t)
	_ = f.Chown(int(owner.Uid), int(owner.Gid))
}

// orAsOwner calls access(). If root is refused, as by an NFS server with root_squash, it tries again as the directory's owner.
func orAsOwner(dir fs.FileInfo, access func() error) error {
	err, owner := access(), dir.Sys().(*syscall.Stat_t)
	if !errors.Is(err, fs.ErrPermission) || os.Geteuid() != 0 || owner.Uid == 0 {
		return err
	}
	runtime.LockOSThread() // these IDs belong to one thread
	defer runtime.UnlockOSThread()
	_, _ = unix.Setfsgid(int(owner.Gid)), unix.Setfsuid(int(owner.Uid))
	defer func() { _, _ = unix.Setfsuid(0), unix.Setfsgid(os.Getegid()) }()
	return access()
}

// checkWritable returns no error in case of doubt.
func checkWritable(dir string) error {
	err := unix.Faccessat2(unix.AT_FDCWD, dir, unix.W_OK, unix.AT_EACCESS)
	if err != unix.EACCES && err != unix.EROFS {
		return nil
	}
	return err
}

func syncDir(root *os.Root) error {
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	if err := dir.Sync(); !errors.Is(err, unix.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
