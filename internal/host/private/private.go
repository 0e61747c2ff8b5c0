// Package private (not for users) checks that only this user can have written a file or a directory.
//
// A node may run as root, and it kills the processes that its files name. So it must not trust a
// file that another user can have written or put there.
//
// On Windows only the type of a file is checked, because its mode means nothing there.
package private

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/host/disk"
)

// ErrUnsafe is wrapped when another user can have written a file, or when the path is a symbolic
// link.
var ErrUnsafe = errors.New("not safe to use")

const (
	writable  fs.FileMode = 0o022 // write permission for group or others
	anyAccess fs.FileMode = 0o077 // any access, also reading
)

// Open opens a regular file for reading. The file and its directory must belong to this user, and
// no other user may have any access to the directory. The file must not be a symbolic link.
func Open(path string) (*os.File, error) {
	// The "/." makes the open fail if the path is a FIFO instead of a directory. Opening a FIFO would
	// block.
	dir, err := os.OpenRoot(filepath.Dir(path) + "/.")
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	info, err := dir.Stat(".")
	if err == nil {
		err = check(filepath.Dir(path), info, anyAccess)
	}
	if err != nil {
		return nil, err
	}
	// Check the type first, because opening a FIFO would block.
	name := filepath.Base(path)
	if info, err = dir.Lstat(name); err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%w: %s is not a regular file", ErrUnsafe, path)
	}
	f, err := dir.Open(name)
	if err != nil {
		return nil, err
	}
	opened, err := f.Stat()
	if err == nil && !os.SameFile(info, opened) {
		err = fmt.Errorf("%w: %s was replaced while regent opened it", ErrUnsafe, path)
	}
	if err == nil {
		err = check(path, opened, writable)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Tree checks a directory and everything in it. All of it must belong to this user, no other user
// may have write access, and there may be no symbolic link. Afterwards only this user can change
// the tree, so its files can safely be opened by path. Tree returns the absolute path of the
// directory without symbolic links.
//
// Tree accepts the group of a volume (see volume.go). Use Reclaim before you open files there.
func Tree(dir string) (string, error) {
	return walk(dir, func(string, string, fs.FileInfo) error { return nil })
}

// walk is Tree. It calls shared() for each entry that a volume's group has access to, parents first.
func walk(dir string, shared func(path, inside string, info fs.FileInfo) error) (string, error) {
	// The path may contain a symbolic link, but not one that another user has made. In a directory
	// for temporary files every user can make one.
	dir = filepath.Clean(dir) // with a slash at the end, Lstat would follow the link
	info, err := os.Lstat(dir)
	if err == nil {
		err = checkOwner(dir, info)
	}
	if err != nil {
		return "", err
	}
	if dir, err = filepath.EvalSymlinks(dir); err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return "", err
	}
	volume := volumeGroup(dir)
	return dir, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		switch {
		case errors.Is(err, fs.ErrNotExist) && path != dir:
			return nil // a running node may have just removed the file
		case err != nil:
			return err
		case path == filepath.Join(dir, "lost+found") && info.IsDir() && disk.Owner(info) == 0:
			return fs.SkipDir // it belongs to the file system
		case filepath.Dir(path) == filepath.Join(dir, "copies", ".shadows") && info.IsDir():
			return fs.SkipDir // a shadow has an app's files, with their owners and links. The next run only removes it
		case info.Mode().Type() == fs.ModeSymlink:
			return fmt.Errorf("%w: %s is a symbolic link. Put the file itself there, or run: rm %[2]s", ErrUnsafe, path)
		case volume >= 0 && disk.Group(info) == volume && info.Mode()&groupAccess != 0 && check(path, info, writable&^groupAccess) == nil:
			inside, _ := filepath.Rel(dir, path)
			return shared(path, inside, info)
		}
		return check(path, info, writable)
	})
}

// Parents returns an error if another user, except root, can replace the directory by one of their
// own. It checks the path as given, and again with its symbolic links resolved.
func Parents(dir string) error {
	given, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(given)
	}
	return cmp.Or(err, checkParents(given), checkParents(dir))
}

func checkParents(dir string) error {
	for parent := dir; disk.HasOwners && parent != filepath.Dir(parent); {
		parent = filepath.Dir(parent)
		info, err := os.Lstat(parent)
		if err != nil {
			return err
		}
		open := info.Mode()&writable != 0 && info.Mode()&(fs.ModeSticky|fs.ModeSymlink) == 0
		if open || checkOwner(parent, info) != nil && disk.Owner(info) != 0 {
			return fmt.Errorf("other users can write to %s, so they can replace %s", parent, dir)
		}
	}
	return nil
}

// ParentsHint says what to do about an error of Parents.
const ParentsHint = "choose a --data directory whose parent directories only root or this user can write to"

// check returns an error if the file belongs to another user, or if others have one of these
// rights.
func check(path string, info fs.FileInfo, rights fs.FileMode) error {
	if err := checkOwner(path, info); err != nil {
		return err
	}
	if mode := info.Mode().Perm(); disk.HasOwners && mode&rights != 0 {
		return fmt.Errorf("%w: other users have access to %s (mode %04o). If you trust its content, run: chmod -R go-w %[2]s",
			ErrUnsafe, path, mode)
	}
	return nil
}

func checkOwner(path string, info fs.FileInfo) error {
	if disk.HasOwners && disk.Owner(info) != os.Geteuid() {
		return fmt.Errorf("%w: %s belongs to another user than this process, which runs as user %d. If you trust its content, run: chown -R %[3]d %[2]s",
			ErrUnsafe, path, os.Geteuid())
	}
	return nil
}
