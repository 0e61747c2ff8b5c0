package dircopy

// Where does a standby keep what belongs to one target?

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
)

// The directories in a work directory.
const (
	stageName = "stage" // what rsync has fetched
	twinName  = "top"   // an empty directory with the attributes of the top directory
	basisName = "basis" // links to the old files that rsync may read; it has no symbolic link that could lead outside
	spareName = "spare" // older versions of files; see sparePath
)

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// lists are the files about one target in the keeper's directory.
type lists struct {
	plan   listFile // of the copy under way
	record listFile // the plan of the last commit
	former listFile // the record from before the app ran here

	withheld string // the file with the patterns of the copies that this node has served since
}

func (k *Keeper) listsOf(path string) lists {
	base := listFile(filepath.Join(k.stateDir, digest(path)))
	return lists{base + ".plan", base + ".record", base + ".former", string(base) + ".except"}
}

// site is an open target.
type site struct {
	lists
	workName string
	target   tree
	ledger   ledger

	// These are set by openWork.
	inside              bool
	home, work, twin    dir // home has the work directory, and the files that are set aside
	stage, basis, spare tree

	opened []dir
}

// openSite makes a missing target only if it gets a builder.
func (k *Keeper) openSite(path string, b *builder) (*site, error) {
	root, err := resolveWith(path, b)
	if err != nil {
		return nil, err
	}
	name := appdata.FilePrefix + string(k.app) + ".copy-" + digest(path)
	if k.ledgers[path] == nil {
		k.ledgers[path] = ledger{}
	}
	return &site{lists: k.listsOf(path), ledger: k.ledgers[path], workName: name, target: tree{root: root}, work: noDir, opened: []dir{root}}, nil
}

func (s *site) closeTrees() {
	for _, t := range []*tree{&s.target, &s.stage, &s.basis, &s.spare} {
		t.close()
	}
}

func (s *site) close() {
	s.closeTrees()
	for _, d := range s.opened {
		d.close()
	}
}

// hold keeps a directory open as long as the site.
func (s *site) hold(d dir, err error) (dir, error) {
	if err == nil {
		s.opened = append(s.opened, d)
	}
	return d, err
}

// canWorkBeside tries whether files can move between the target and its parent. Mounts and rights may forbid that.
// Quotas and encryption may forbid only one direction.
func (s *site) canWorkBeside() bool {
	parent, err := s.target.root.sub("..")
	if err != nil {
		return false
	}
	defer parent.close()
	ours, _ := s.target.root.stat("") // then the probe fails too
	above, _ := parent.stat("")
	if ours.is(encrypted) || above.is(locked) || parent.project() != s.target.root.project() {
		return false
	}
	fd, err := s.target.root.open(".", unix.O_TMPFILE|unix.O_WRONLY)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(fd) }()
	name := s.workName + ".probe"
	err = unix.Linkat(unix.AT_FDCWD, procPath(fd), int(parent), name, unix.AT_SYMLINK_FOLLOW)
	return parent.unlink(name) == nil && (err == nil || err == unix.EEXIST)
}

// private opens a directory that only the node's user can enter, for files from any part of the target.
func (d dir) private(name string, create bool) (dir, error) {
	open := d.sub
	if create {
		_ = d.unlink(name) // a link in its place; fails for a directory
		open = d.make
	}
	sub, err := open(name)
	if err != nil {
		return noDir, err
	}
	v, err := sub.stat("")
	if err == nil && (v.user() != os.Geteuid() || v.mode&0o077 != 0) {
		err = fmt.Errorf("other users can enter regent's directory %q. Remove it: %w", name, os.ErrPermission)
	}
	if err != nil {
		sub.close()
		return noDir, err
	}
	if create {
		_ = sub.setProject(0) // so it takes the files of all projects; a node that can't do that has copied only one
	}
	return sub, nil
}

func (s *site) findWork(inside, create bool) (err error) {
	s.closeTrees()
	s.inside, s.home = inside, s.target.root
	if !inside {
		if s.home, err = s.hold(s.target.root.sub("..")); err != nil {
			return err
		}
	}
	s.work, err = s.hold(s.home.private(s.workName, create))
	return err
}

func (s *site) openWork(inside, create bool) (err error) {
	if err := s.findWork(inside, create); err != nil {
		return err
	}
	open := s.work.sub
	if create {
		open = s.work.make
	}
	s.basis.create = true
	for name, d := range map[string]*dir{stageName: &s.stage.root, basisName: &s.basis.root, spareName: &s.spare.root, twinName: &s.twin} {
		if *d, err = s.hold(open(name)); err != nil {
			return err
		}
	}
	return nil
}

// clearWork empties the open work directory, but for the spares. Afterwards, no file in it is a link to a file of the target.
func (s *site) clearWork(ctx context.Context) error {
	for _, name := range []string{basisName, stageName, twinName} {
		if err := s.work.removeAll(ctx, name); err != nil {
			return err
		}
	}
	_ = s.work.rmdir(spareName) // both stay if there are spares
	_ = s.home.rmdir(s.workName)
	return nil
}
