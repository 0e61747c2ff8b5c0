package dircopy

// Where does the holder keep the busy files of an instant? A shadow has their contents under the numbers of their inodes,
// so a renamed file costs nothing. Its tree has them again under their paths, for rsync. Nothing in it must survive a crash.

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/policy/appdata"
)

const (
	shadowPrefix = appdata.FilePrefix + "shadow."
	storeName    = "files"
	treeName     = "tree"
)

// ownShadows has the names of the shadows that this process uses. Any other one is left from an earlier run.
var ownShadows sync.Map

// shadows are those of one group. A take changes them only while no standby reads them.
type shadows struct {
	of      map[string]*shadow // by the path of the source
	users   atomic.Int64       // the camera, and each standby
	expires time.Time
}

func newShadows(spare string, scene Scene) *shadows {
	all := &shadows{of: map[string]*shadow{}}
	all.users.Store(1)
	for _, source := range scene.Sources {
		all.of[source.Path] = &shadow{
			path: source.Path, spare: spare, home: noDir, root: noDir, store: noDir,
			files: map[int64]*busyFile{}, wanted: map[int64]time.Time{}, busyDirs: map[string]time.Time{},
		}
	}
	return all
}

// fit is false after a change of the key "data", and if somebody has removed a shadow or given it away, as with chown -R.
func (all *shadows) fit(scene Scene) bool {
	for _, source := range scene.Sources {
		s := all.of[source.Path]
		if s == nil {
			return false
		}
		if s.root == noDir {
			continue
		}
		v, err := s.home.stat(s.name)
		if err != nil || !v.isDir() || v.user() != os.Geteuid() || v.mode&0o077 != 0 {
			return false
		}
	}
	return len(all.of) == len(scene.Sources)
}

func (all *shadows) lackRoom() bool {
	for _, s := range all.of {
		if s.bytes > trifle.bytes && roomOf(s.store).admit(amount{bytes: 1}) != nil {
			return true
		}
	}
	return false
}

func (all *shadows) release() {
	if all.users.Add(-1) > 0 {
		return
	}
	for _, s := range all.of {
		s.remove()
	}
}

// shadow belongs to one directory of the data.
type shadow struct {
	path, spare       string
	name              string // in home
	home, root, store dir    // noDir until a file is busy
	bytes             int64  // that its files take

	files    map[int64]*busyFile
	wanted   map[int64]time.Time  // files that a take or a transfer has missed, and when
	busyDirs map[string]time.Time // each is listed during a pause. With each come those above it
	crowds   map[string]crowd     // by the path of a large directory
	count    int                  // of all files, at the last walk
	walkTime time.Duration
}

// crowd has the names that were quiet at the last walk.
type crowd map[string]bool

// want makes a file busy.
func (s *shadow) want(path string, inode int64) {
	s.wanted[inode] = time.Now()
	parent, name := split(path)
	delete(s.crowds[parent], name)
	s.wantDir(parent)
}

func (s *shadow) wantDir(path string) {
	for now := time.Now(); path != top; path, _ = split(path) {
		s.busyDirs[path] = now
	}
}

// open makes the directories. They are never inside the data, where the app would find them. If the node's own directory is
// on another disk than the data, they lie beside the data: that other disk may be small, or an SD card.
func (s *shadow) open(data dir) (err error) {
	if s.store != noDir {
		return nil
	}
	if err := os.MkdirAll(s.spare, 0o700); err != nil {
		return err
	}
	spare, err := resolve(s.spare, false)
	if err != nil {
		return err
	}
	if spare.device() != data.device() {
		parent, err := data.sub("..")
		if err == nil && parent.device() == data.device() && s.openIn(parent) == nil {
			spare.close()
			return nil
		}
		parent.close()
	}
	if err := s.openIn(spare); err != nil {
		spare.close()
		return about(s.spare, err)
	}
	return nil
}

func (s *shadow) openIn(home dir) error {
	removeOldShadows(home, s.path)
	name := shadowPrefix + digest(s.path) + "." + rand.Text()[:8]
	ownShadows.Store(name, true)
	root, err := home.private(name, true)
	if err != nil {
		ownShadows.Delete(name)
		return err
	}
	store, err := root.make(storeName)
	if err != nil {
		root.close()
		ownShadows.Delete(name)
		return err
	}
	s.name, s.home, s.root, s.store = name, home, root, store
	return nil
}

// removeOldShadows removes what an earlier run has left of the shadows of one path, or of all if that is empty.
func removeOldShadows(home dir, path string) {
	prefix := shadowPrefix
	if path != "" {
		prefix += digest(path)
	}
	names, _ := home.names() // then there is nothing to remove
	for _, name := range names {
		if _, isUsed := ownShadows.Load(name); strings.HasPrefix(name, prefix) && !isUsed {
			_ = home.removeAll(context.Background(), name) // the next shadow tries again
		}
	}
}

// RemoveOldShadows removes the shadows that an earlier run has left in a camera's directory, and beside these sources.
func RemoveOldShadows(spare string, sources []string) {
	remove := func(home, path string) {
		if d, err := resolve(home, false); err == nil {
			removeOldShadows(d, path)
			d.close()
		}
	}
	remove(spare, "")
	for _, path := range sources {
		remove(filepath.Clean(path)+"/..", path)
	}
}

func (s *shadow) remove() {
	if s.root == noDir {
		return
	}
	_ = s.home.removeAll(context.Background(), s.name) // the next shadow tries again
	for _, d := range []dir{s.store, s.root, s.home} {
		d.close()
	}
	ownShadows.Delete(s.name)
}

func nameOf(inode int64) string { return strconv.FormatInt(inode, 10) }

// forget removes the content of a file.
func (s *shadow) forget(inode int64) {
	if f := s.files[inode]; f != nil {
		s.bytes -= f.bytes()
		f.closeLater()
		delete(s.files, inode)
		_ = s.store.unlink(nameOf(inode)) // a later file of that name is emptied first
	}
}

// prune forgets what has been quiet for long. A large file that has only grown is not likely to change again.
func (s *shadow) prune(every time.Duration) {
	old := time.Now().Add(-retention(every))
	for inode, at := range s.wanted {
		if at.Before(old) {
			delete(s.wanted, inode)
		}
	}
	for path, at := range s.busyDirs {
		if at.Before(old) {
			delete(s.busyDirs, path)
		}
	}
	for inode, f := range s.files {
		isDone := f.seen.ctime < old.UnixNano() || f.size > largeFile && !f.rewritten
		if _, isWanted := s.wanted[inode]; isDone && !isWanted && !f.doubted {
			s.forget(inode)
		}
	}
}

// clearTree lets the files that the shadow has forgotten go.
func (s *shadow) clearTree() error {
	if s.root == noDir {
		return nil
	}
	return s.root.removeAll(context.Background(), treeName)
}

// buildTree takes the busy names and all directories above them, in the order of a walk. The first is the top.
func (s *shadow) buildTree(items []item) error {
	root, err := s.root.make(treeName)
	if err != nil {
		return err
	}
	defer root.close()
	t := tree{root: root, create: true}
	defer t.close()
	for _, it := range items[1:] {
		d, name, err := t.parent(it.path)
		if err == nil {
			err = s.place(d, name, it)
		}
		if err != nil {
			return about(it.path, err)
		}
	}
	for i := len(items) - 1; i >= 0; i-- { // a directory may be closed once its files are in it
		if !items[i].isDir() {
			continue
		}
		d, err := t.dir(items[i].path)
		if err == nil {
			err = d.imitate(items[i])
		}
		if err != nil {
			return about(items[i].path, err)
		}
	}
	return nil
}

func (s *shadow) place(d dir, name string, it item) (err error) {
	switch {
	case it.isDir():
		return unix.Mkdirat(int(d), name, 0o700)
	case it.isRegular():
		if err := unix.Linkat(int(s.store), nameOf(it.inode), int(d), name, 0); err != nil {
			return err
		}
		fd, err := d.open(name, unix.O_RDONLY)
		if err != nil {
			return err
		}
		defer dir(fd).close()
		return dir(fd).imitate(it)
	case it.kind() == unix.S_IFLNK:
		err = unix.Symlinkat(it.link, int(d), name)
	default:
		err = unix.Mknodat(int(d), name, uint32(it.mode), 0)
		if err == nil {
			err = unix.Fchmodat(int(d), name, it.permissions(), 0) // the umask has cut them
		}
	}
	if err != nil {
		return err
	}
	if err := unlessDenied(unix.Fchownat(int(d), name, it.user(), it.group(), unix.AT_SYMLINK_NOFOLLOW)); err != nil {
		return err
	}
	return unix.UtimesNanoAt(int(d), name, timesFor(it.mtime), unix.AT_SYMLINK_NOFOLLOW)
}

// imitate gives an open file or directory the attributes of an item.
func (d dir) imitate(it item) error {
	if err := d.assume(it.attributes, it.version); err != nil {
		return err
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, procPath(int(d)), timesFor(it.mtime), 0)
}
