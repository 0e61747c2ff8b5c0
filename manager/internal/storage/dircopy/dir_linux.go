package dircopy

// How does root work among files that an app may swap for links? It takes one name at a time, in an open directory.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// dir is the descriptor of an open directory. No method follows a symbolic link.
type dir int

const noDir dir = -1

// release closes something whose errors are reported elsewhere, or don't matter.
func release(c io.Closer) { _ = c.Close() }

// isGone reports whether an error means that a path leads nowhere without a symbolic link.
func isGone(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)
}

func unlessGone(err error) error {
	if isGone(err) {
		return nil
	}
	return err
}

// about adds a path to an error.
func about(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", quote(path), err)
}

// quote leaves out the middle of a long path, so that the status has room for the cause and the way out.
func quote(path string) string {
	const head, tail = 70, 40
	if len(path) > head+tail+len("...") {
		path = strings.ToValidUTF8(path[:head]+"..."+path[len(path)-tail:], "")
	}
	return strconv.Quote(path)
}

func procPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

func (d dir) close()      { _ = unix.Close(int(d)) }
func (d dir) sync() error { return unix.Fsync(int(d)) }

func (d dir) open(name string, flags int) (int, error) {
	return unix.Openat(int(d), name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
}

func (d dir) sub(name string) (dir, error) {
	fd, err := d.open(name, unix.O_DIRECTORY)
	return dir(fd), err
}

// make is like sub, but makes a missing directory.
func (d dir) make(name string) (dir, error) {
	if err := unix.Mkdirat(int(d), name, 0o700); err != nil && err != unix.EEXIST {
		return noDir, err
	}
	return d.sub(name)
}

// file opens a file or a directory for reading. It does not wait if the file has become a pipe.
func (d dir) file(name string) (*os.File, error) {
	fd, err := d.open(name, unix.O_NONBLOCK|unix.O_NOCTTY)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// stat returns the zero version for a missing file. The empty name is d itself.
func (d dir) stat(name string) (version, error) {
	var s unix.Statx_t
	err := unix.Statx(int(d), name, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT|unix.AT_EMPTY_PATH, unix.STATX_BASIC_STATS, &s)
	if err != nil {
		return version{}, unlessGone(err)
	}
	v := version{
		mode:  int64(s.Mode),
		owner: int64(s.Gid)<<32 | int64(s.Uid),
		inode: int64(s.Ino),
		mtime: s.Mtime.Sec*1e9 + int64(s.Mtime.Nsec),
		ctime: s.Ctime.Sec*1e9 + int64(s.Ctime.Nsec),
	}
	if !v.isDir() {
		v.size, v.allocated = int64(s.Size), int64(s.Blocks)*512
	}
	if !v.isDir() && s.Nlink > 1 {
		v.traits |= linked
	}
	if s.Attributes&(unix.STATX_ATTR_IMMUTABLE|unix.STATX_ATTR_APPEND) != 0 {
		v.traits |= locked
	}
	if s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		v.traits |= mounted
	}
	if s.Attributes&unix.STATX_ATTR_ENCRYPTED != 0 {
		v.traits |= encrypted
	}
	return v, nil
}

func (v version) user() int  { return int(uint32(v.owner)) }
func (v version) group() int { return int(uint32(v.owner >> 32)) }

func (d dir) device() uint64 {
	var s unix.Stat_t
	_ = unix.Fstat(int(d), &s) // 0 is the device of no file
	return uint64(s.Dev)
}

// hasOneDevice reports whether a mapping of a file is sure to have the same number for the device as the file.
func (d dir) hasOneDevice() bool {
	var s unix.Statfs_t
	_ = unix.Fstatfs(int(d), &s) // then the type is unknown
	return slices.Contains([]uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC}, uint32(s.Type))
}

func (d dir) names() ([]string, error) {
	f, err := d.file(".")
	if err != nil {
		return nil, err
	}
	defer release(f)
	names, err := f.Readdirnames(0)
	slices.Sort(names)
	return names, err
}

func (d dir) readlink(name string) (string, error) {
	var text [unix.PathMax]byte
	n, err := unix.Readlinkat(int(d), name, text[:])
	return string(text[:max(n, 0)]), err
}

func (d dir) unlink(name string) error { return unlessGone(unix.Unlinkat(int(d), name, 0)) }

func (d dir) rmdir(name string) error {
	return unlessGone(unix.Unlinkat(int(d), name, unix.AT_REMOVEDIR))
}

func (d dir) move(name string, to dir, newName string) error {
	return unix.Renameat(int(d), name, int(to), newName)
}

// allowWrites lets a node that is not root change a read-only directory. If that fails, so does the change.
func (d dir) allowWrites() {
	if os.Geteuid() == 0 {
		return
	}
	if v, err := d.stat(""); err == nil && v.mode&0o700 != 0o700 {
		_ = unix.Fchmod(int(d), v.permissions()|0o700)
	}
}

// removeAll removes a file or a tree. It fails at a mount point.
func (d dir) removeAll(ctx context.Context, name string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := d.unlink(name); err != unix.EISDIR {
		return err
	}
	if err := d.rmdir(name); err != unix.ENOTEMPTY {
		return err
	}
	sub, err := d.sub(name)
	if err != nil {
		return err
	}
	defer sub.close()
	sub.allowWrites()
	names, err := sub.names()
	if err != nil {
		return err
	}
	for _, child := range names {
		if err := sub.removeAll(ctx, child); err != nil {
			return err
		}
	}
	return d.rmdir(name)
}

// resolve opens the directory of the data. It follows only the links of root and of the node's user.
func resolve(path string, create bool) (dir, error) {
	if create {
		return resolveWith(path, &builder{})
	}
	return resolveWith(path, nil)
}

// resolveWith lets a builder, unless it is nil, make the missing directories.
func resolveWith(path string, b *builder) (dir, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return noDir, err
	}
	at := noDir
	defer func() { at.close() }()
	rest := namesIn(path)
	for links := 0; len(rest) > 0; {
		name := rest[0]
		rest = rest[1:]
		fd, err := at.open(name, unix.O_PATH|unix.O_DIRECTORY)
		if err == unix.ENOENT && b != nil {
			if err := b.build(at, name, len(rest)); err != nil {
				return noDir, err
			}
			fd, err = at.open(name, unix.O_PATH|unix.O_DIRECTORY)
		}
		if err == nil {
			at.close()
			at = dir(fd)
			continue
		}
		if err != unix.ENOTDIR {
			return noDir, err
		}
		text, err := at.trustedLink(name)
		if err != nil {
			return noDir, err
		}
		links++
		if links > 40 {
			return noDir, unix.ELOOP
		}
		rest = append(namesIn(text), rest...)
	}
	return at.sub(".")
}

func namesIn(path string) []string {
	names := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	if filepath.IsAbs(path) {
		return slices.Insert(names, 0, "/")
	}
	return names
}

func (d dir) trustedLink(name string) (string, error) {
	fd, err := d.open(name, unix.O_PATH)
	if err != nil {
		return "", err
	}
	link := dir(fd)
	defer link.close()
	v, err := link.stat("")
	if err != nil {
		return "", err
	}
	if v.kind() != unix.S_IFLNK {
		return "", unix.ENOTDIR
	}
	if v.user() != 0 && v.user() != os.Geteuid() {
		return "", fmt.Errorf("the symbolic link %q belongs to user %d. Name the real directory, or give the link to root with chown -h", name, v.user())
	}
	return link.readlink("")
}

// tree finds paths below a directory. It keeps the directories of the last path open, so the order of a walk is quick.
// A result is valid until the next call. Closing a tree leaves its root open.
type tree struct {
	root   dir
	create bool // make missing directories
	paths  []string
	open   []dir
}

func (t *tree) close() { _, _ = t.dir(top) }

func (t *tree) dir(path string) (dir, error) {
	for n := len(t.open) - 1; n >= 0 && !isBelow(path, t.paths[n]); n-- {
		if t.paths[n] == path {
			return t.open[n], nil
		}
		t.open[n].close()
		t.open, t.paths = t.open[:n], t.paths[:n]
	}
	if path == top {
		return t.root, nil
	}
	parent, name, err := t.parent(path)
	if err != nil {
		return noDir, err
	}
	d, err := parent.sub(name)
	if err == unix.ENOENT && t.create {
		d, err = parent.make(name)
	}
	if err == nil {
		t.open, t.paths = append(t.open, d), append(t.paths, path)
	}
	return d, err
}

func split(path string) (parent, name string) {
	if i := strings.LastIndexByte(path, '/'); i >= 0 {
		return path[:i], path[i+1:]
	}
	return top, path
}

func (t *tree) parent(path string) (dir, string, error) {
	parent, name := split(path)
	if name == ".." || name == "" {
		return noDir, "", fs.ErrInvalid
	}
	d, err := t.dir(parent)
	return d, name, err
}

func (t *tree) stat(path string) (version, error) {
	d, name, err := t.parent(path)
	if err != nil {
		return version{}, unlessGone(err)
	}
	return d.stat(name)
}

func (t *tree) remove(path string) error {
	d, name, err := t.parent(path)
	if err != nil {
		return err
	}
	d.allowWrites()
	return d.unlink(name)
}
