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

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/instants"
)

const (
	shadowPrefix = appdata.FilePrefix + "shadow."
	storeName    = "files"
	treeName     = "tree"
	oddPrefix    = "odd."
)

// ownShadows has the names of the shadows that this process uses. Any other one is left from an earlier run.
var ownShadows sync.Map

// shadows are those of one group. A take changes them only while no standby reads them.
type shadows struct {
	of      map[string]*shadow // by the path of the source
	users   atomic.Int64       // the camera, and each standby
	expires time.Time

	isDamaged atomic.Bool // a block is not what its sum says

	mu   sync.Mutex    // keeps the guard away from the removal
	gone chan struct{} // is closed then
}

// newShadows knows what has spoiled the transfers from the last ones, unless those are nil.
func newShadows(spare string, scene Scene, last *shadows) *shadows {
	all := &shadows{of: map[string]*shadow{}, gone: make(chan struct{})}
	all.users.Store(1)
	for _, source := range scene.Sources {
		all.of[source.Path] = &shadow{
			path: source.Path, spare: spare, home: noDir, root: noDir, store: noDir,
			files: map[int64]*busyFile{}, spoilers: map[int64]spoiler{},
		}
		if last != nil && last.of[source.Path] != nil {
			s, old := all.of[source.Path], last.of[source.Path]
			s.spoilers, s.spoiledAt = old.spoilers, old.spoiledAt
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
	return len(all.of) == len(scene.Sources) && !all.isDamaged.Load()
}

// yieldRoom empties the shadows if the app has taken a part of the disk's reserve. A standby that reads them gets no instant.
func (all *shadows) yieldRoom() (hasYielded, takesRoom bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.of {
		if s.bytes <= trifle.bytes || async.Closed(all.gone) {
			continue
		}
		takesRoom = true
		if roomOf(s.store).admit(amount{bytes: 1}) != nil {
			_ = s.clearTree() // the removal tries again
			s.forgetAll()
			hasYielded = true
		}
	}
	return hasYielded, takesRoom
}

func (all *shadows) release() {
	if all.users.Add(-1) > 0 {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	close(all.gone)
	for _, s := range all.of {
		s.remove()
	}
}

// shadow belongs to one directory of the data.
type shadow struct {
	path, spare       string
	name              string   // in home
	home, root, store dir      // noDir until a file is busy
	bytes             int64    // that its files take
	odd               []string // the names in the store that are no regular files

	files     map[int64]*busyFile
	spoilers  map[int64]spoiler // by their inodes
	wanted    map[int64]bool    // the files that this take must keep
	busyDirs  map[string]bool   // this take lists them during a pause. With each come those above it
	crowds    map[string]crowd  // by the path of a large directory
	count     int               // of all files, at the last walk
	walkTime  time.Duration
	spoiledAt time.Time // when a file last changed between an instant and its transfer
}

// spoiler is a file that has changed between an instant and its transfer.
type spoiler struct {
	path string
	at   time.Time
}

// crowd has the names that were quiet at the last walk.
type crowd map[string]bool

// want makes a file busy.
func (s *shadow) want(path string, inode int64) {
	s.wanted[inode] = true
	parent, name := split(path)
	delete(s.crowds[parent], name)
	s.wantDir(parent)
}

func (s *shadow) wantDir(path string) {
	for ; path != top; path, _ = split(path) {
		s.busyDirs[path] = true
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
	_ = unix.Fremovexattr(int(root), defaultACL) // most directories inherit none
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

func (s *shadow) forgetAll() {
	for inode := range s.files {
		s.forget(inode)
	}
}

// prune begins a take. It forgets what is not likely to change again: a file that has been quiet for long, a small one that was
// written once, and a large one that has stopped growing.
func (v *view) prune(every time.Duration) {
	v.wanted, v.busyDirs = map[int64]bool{}, map[string]bool{}
	for inode, file := range v.spoilers {
		if time.Since(file.at) > instants.Retention(every) {
			delete(v.spoilers, inode)
		} else {
			v.want(file.path, inode)
		}
	}
	for inode, f := range v.files {
		f.lastChurn = f.churn
		f.churn = 0
		keepFor := instants.Retention(every)
		switch {
		case f.size > largeFile && !f.rewritten:
			keepFor = min(keepFor, 2*time.Minute)
		case f.isDirect:
			keepFor = max(keepFor, directTime)
		case f.size < smallFile && !f.isRevised:
			keepFor = 0
		}
		it := item{path: f.path, version: f.seen}
		if v.wanted[inode] || v.isRestless(it) || v.isRecent(it) || time.Since(time.Unix(0, f.seen.ctime)) < keepFor {
			v.want(f.path, inode)
		} else {
			v.forget(inode)
		}
	}
}

// clearTree lets the files that the shadow has forgotten go.
func (s *shadow) clearTree() error {
	if s.root == noDir {
		return nil
	}
	for _, name := range s.odd {
		if err := s.store.unlink(name); err != nil {
			return err
		}
	}
	s.odd = nil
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
	placed := map[int64]bool{}
	for _, it := range items[1:] {
		d, name, err := t.parent(it.path)
		if err == nil && it.isDir() {
			err = unix.Mkdirat(int(d), name, 0o700)
		} else if err == nil {
			err = s.place(d, name, it, placed)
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

// place links a file into the tree. Only regular files stay in the store.
func (s *shadow) place(d dir, name string, it item, placed map[int64]bool) error {
	stored := nameOf(it.inode)
	if !it.isRegular() {
		stored = oddPrefix + stored
	}
	if !placed[it.inode] {
		placed[it.inode] = true
		if err := s.prepare(stored, it); err != nil {
			return err
		}
	}
	return unix.Linkat(int(s.store), stored, int(d), name, 0)
}

// prepare gives a file of the store the attributes of an item. It makes a link, a pipe or a socket anew.
func (s *shadow) prepare(name string, it item) (err error) {
	if it.isRegular() {
		fd, err := s.store.open(name, unix.O_RDONLY)
		if err != nil {
			return err
		}
		defer dir(fd).close()
		return dir(fd).imitate(it)
	}
	s.odd = append(s.odd, name)
	isLink := it.kind() == unix.S_IFLNK
	if isLink {
		err = unix.Symlinkat(it.link, int(s.store), name)
	} else {
		err = unix.Mknodat(int(s.store), name, uint32(it.mode), 0)
	}
	if err != nil {
		return err
	}
	if err := unlessDenied(unix.Fchownat(int(s.store), name, it.user(), it.group(), unix.AT_SYMLINK_NOFOLLOW)); err != nil {
		return err
	}
	for attribute, value := range it.attributes {
		if err := unlessDenied(unix.Lsetxattr(procPath(int(s.store))+"/"+name, attribute, []byte(value), 0)); err != nil {
			return err
		}
	}
	if !isLink {
		if err := unix.Fchmodat(int(s.store), name, it.permissions(), 0); err != nil {
			return err
		}
	}
	return unix.UtimesNanoAt(int(s.store), name, timesFor(it.mtime), unix.AT_SYMLINK_NOFOLLOW)
}

// imitate gives an open file or directory the attributes of an item.
func (d dir) imitate(it item) error {
	if err := d.assume(it.attributes, it.version); err != nil {
		return err
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, procPath(int(d)), timesFor(it.mtime), 0)
}
