package dircopy

// What would stop a commit halfway, when the old copy has lost its stamp? This file finds that while the old copy is whole.

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

var (
	errLocked    = errors.New("it can't be changed on this machine. Unlock it with chattr -ia")
	errEncrypted = errors.New("it is encrypted on this machine, and takes no file from outside. Encrypt all of the data, or none")
	errChanged   = errors.New("it has changed on this machine during the copy")
	errUnmapped  = errors.New("root of this container can't change it. On the host, give it to a user of the container")
	errSticky    = errors.New("it belongs to another user, in a sticky directory. Give it to the node's user")
)

// Upper bounds for what a commit writes, in bytes. The blocks of a directory may be half empty.
const (
	blockSize    = 4 << 10
	nameOverhead = 32
	nameSpread   = 2
)

// inspection looks at the target as it is now. A long copy has given others time to change it.
type inspection struct {
	*site
	needs map[project]amount // a quota has room of its own
	last  string             // the directory of the last file that is set aside
}

func (s *site) findObstacle(j journal, c change) error {
	for _, name := range []string{top, j.StampName} {
		v, err := s.target.stat(name)
		if err != nil {
			return about(name, err)
		}
		if v.is(locked) {
			return about(name, errLocked)
		}
		if v.isDir() && name != top {
			return about(name, errors.New("a directory has the name of the stamp. Rename it"))
		}
	}
	if !c.Files {
		return nil
	}
	in := inspection{site: s, needs: map[project]amount{}}
	return s.plan.each(func(e entry) error {
		if e.step == keep {
			return nil
		}
		return in.entry(e)
	})
}

func (in *inspection) entry(e entry) error {
	parentPath, _ := split(e.path)
	parent, name, err := in.target.parent(e.path)
	if isGone(err) {
		return nil // it arrives inside a new directory
	}
	if err != nil {
		return about(parentPath, err)
	}
	now, err := parent.stat(name)
	if err != nil {
		return about(e.path, err)
	}
	if now.is(locked) {
		return about(e.path, errLocked)
	}
	if now.is(mounted) && e.path != top {
		return about(e.path, errMount)
	}
	if now.isDir() && now.user() != os.Geteuid() {
		if err := unix.Faccessat(int(parent), name, unix.W_OK, 0); err != nil {
			return about(e.path, err)
		}
	}
	if e.step == place && e.staged.isDir() && e.ours.isDir() { // it stays, and only gets other attributes
		if !now.isDir() {
			return about(e.path, errChanged)
		}
		return about(e.path, in.checkAdoption(e.path))
	}
	if err := checkRemoval(parent, now); err != nil {
		return about(e.path, err)
	}
	if err := in.checkEntrance(parent, parentPath, e); err != nil {
		return about(parentPath, err)
	}
	return about(parentPath, in.checkRoom(parent, e, now))
}

// checkAdoption reports whether a directory of the target can get the attributes of its counterpart in the stage.
func (in *inspection) checkAdoption(path string) error {
	d, err := in.target.dir(path)
	if err != nil {
		return err
	}
	// The kernel allows this flag only to those who may change the attributes.
	fd, err := d.open(".", unix.O_DIRECTORY|unix.O_NOATIME)
	if err == nil {
		dir(fd).close()
	} else if unlessDenied(err) == unix.EPERM {
		return errUnmapped
	}
	twin := in.twin
	if path != top {
		if twin, err = in.stage.dir(path); err != nil {
			return err
		}
	}
	has, err := d.xattrs()
	if err != nil {
		return err
	}
	wants, err := twin.xattrs()
	if err != nil {
		return err
	}
	var growth amount
	for name, value := range wants {
		if has[name] != value {
			growth.bytes += blockSize + int64(len(value))
		}
	}
	if growth.bytes == 0 {
		return nil
	}
	return in.claim(d, growth)
}

// checkRemoval is for a node that is not root.
func checkRemoval(parent dir, file version) error {
	user := os.Geteuid()
	if user == 0 || !file.exists() || file.user() == user {
		return nil
	}
	v, err := parent.stat("")
	if err == nil && v.mode&unix.S_ISVTX != 0 && v.user() != user {
		return errSticky
	}
	return err
}

// checkEntrance reports whether a directory of the target lets a name leave, and takes a file from its counterpart in the stage.
func (in *inspection) checkEntrance(d dir, path string, e entry) error {
	v, err := d.stat("")
	if err != nil {
		return err
	}
	if v.is(locked) {
		return errLocked
	}
	if e.step != place {
		return nil
	}
	staged, err := in.stage.dir(path)
	if err != nil {
		return err
	}
	w, err := staged.stat("")
	if err != nil {
		return err
	}
	if v.is(encrypted) && !w.is(encrypted) {
		return errEncrypted
	}
	if p := d.project(); p != 0 && p != staged.project() {
		return errors.New("its project quota has changed during the copy")
	}
	return nil
}

// checkRoom counts the new names, and the directories for files that are set aside. These may use the reserve.
func (in *inspection) checkRoom(parent dir, e entry, now version) error {
	path, name := split(e.path)
	growth := amount{bytes: nameSpread * int64(len(name)+nameOverhead)}
	if !now.exists() && e.step == place {
		return in.claim(parent, growth)
	}
	if !mustBeSaved(e, now) {
		return nil
	}
	if home, _ := in.home.stat(""); home.is(locked) {
		return about("..", errLocked)
	}
	if path != in.last {
		growth.inodes = int64(depthOf(e.path))
		if in.last == "" {
			growth.inodes++ // for the wrapper
		}
		in.last = path
		growth.bytes += growth.inodes * blockSize
	}
	return in.claim(in.work, growth)
}

func (in *inspection) claim(d dir, more amount) error {
	p := d.project()
	need := in.needs[p].plus(more)
	in.needs[p] = need
	const split = 4 * blockSize // a directory's index grows by several blocks at once
	if free := roomOf(d).free; need.bytes+split > free.bytes || need.inodes > free.inodes {
		return fmt.Errorf("%w: the disk or the quota is full", ErrFull)
	}
	return nil
}
