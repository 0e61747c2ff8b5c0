package dircopy

// How does a target become the new copy? A file that has left the stage is in place, so a second run does only the rest.

import (
	"time"

	"golang.org/x/sys/unix"
)

type applier struct {
	*site
	keeper  *Keeper
	time    time.Time
	isFresh bool // see change
	entries *listReader
	aside   *tree // nil until a file is set aside
	changed unsynced
}

// apply carries out the plan of a site, and returns when the result is safely on the disk.
func apply(k *Keeper, s *site, at time.Time, isFresh bool) error {
	a := applier{site: s, keeper: k, time: at, isFresh: isFresh, entries: read(s.plan.each)}
	defer a.entries.stop()
	if err := a.reopenAside(); err != nil {
		return err
	}
	_, err := a.subtree(a.entries.pop())
	if a.aside != nil {
		a.aside.close()
	}
	if err != nil {
		return err
	}
	if a.aside != nil {
		return unix.Syncfs(int(s.target.root))
	}
	return a.changed.sync(&s.target)
}

// subtree handles an entry and all below it. It reports whether the name stays.
func (a *applier) subtree(e entry) (stays bool, err error) {
	if err := a.keeper.interrupt(); err != nil {
		return false, err
	}
	if e.step != keep && e.origin == foreign && e.ours.isDir() && e.path != top {
		if err := a.setDirAside(e); err != nil {
			return false, about(e.path, err)
		}
	}
	if e.step == place && e.staged.isDir() {
		if err := a.placeDir(e); err != nil {
			return false, about(e.path, err)
		}
	}
	if e.step != keep && e.ours.isDir() {
		if d, err := a.target.dir(e.path); err == nil {
			d.allowWrites()
		}
	}
	stays = e.step != remove || e.ours.is(shelter)
	for isBelow(a.entries.head.path, e.path) {
		childStays, err := a.subtree(a.entries.pop())
		if err != nil {
			return false, err
		}
		stays = stays || childStays
	}
	if err := a.finishDirAside(e); err != nil {
		return false, about(e.path, err)
	}
	switch {
	case a.entries.err != nil:
		err = about(string(a.plan), a.entries.err)
	case !stays:
		err = a.vacate(e)
	case e.step == place && e.staged.isDir():
		err = a.finishDir(e)
	case e.step == place:
		err = a.moveIn(e)
	case e.ours.is(shelter):
		err = a.syncShelter(e)
	}
	return stays, about(e.path, err)
}

// syncShelter makes the removals in a directory durable. Somebody may have removed the directory since the plan was made.
func (a *applier) syncShelter(e entry) error {
	now, err := a.target.stat(e.path)
	if now.isDir() {
		a.changed.add(e.path)
	}
	return err
}

// placeDir moves a new directory in as a whole, or gives an old one its new attributes.
func (a *applier) placeDir(e entry) error {
	if e.path == top {
		a.stage.root.allowWrites()
		return a.target.root.adopt(a.twin, e.staged)
	}
	twin, err := a.stage.dir(e.path)
	if err != nil {
		return unlessGone(err)
	}
	twin.allowWrites()
	d, err := a.target.dir(e.path)
	if isGone(err) && !e.ours.isDir() {
		return a.moveIn(e)
	}
	if err != nil {
		return err
	}
	return d.adopt(twin, e.staged)
}

func (a *applier) finishDir(e entry) error {
	d, err := a.target.dir(e.path)
	if err != nil {
		return err
	}
	a.changed.add(e.path)
	if err := d.setMode(e.staged.permissions()); err != nil {
		return err
	}
	return d.setTime(e.staged.mtime)
}

func (a *applier) moveIn(e entry) error {
	staged, err := a.stage.stat(e.path)
	if err != nil {
		return err
	}
	now, err := a.target.stat(e.path)
	switch {
	case err != nil:
		return err
	case !staged.exists() && !now.exists():
		return unix.ENOENT
	case !staged.exists() || staged.unchangedSince(now): // it has moved, or both are one file
		return nil
	}
	if now.isDir() || staged.isDir() || mustBeSaved(e, now) {
		if err := a.vacate(e); err != nil {
			return err
		}
	}
	if err := a.keeper.interrupt(); err != nil {
		return err
	}
	if err := moveBetween(&a.stage, &a.target, e.path, e.path); err != unix.ESTALE {
		return err
	}
	// overlayfs can show two inodes for the names of one file, and refuses to rename one over the other.
	if err := a.vacate(e); err != nil {
		return err
	}
	return moveBetween(&a.stage, &a.target, e.path, e.path)
}

func moveBetween(from, to *tree, oldPath, newPath string) error {
	source, oldName, err := from.parent(oldPath)
	if err != nil {
		return err
	}
	destination, newName, err := to.parent(newPath)
	if err != nil {
		return err
	}
	return source.move(oldName, destination, newName)
}

// mustBeSaved also covers a file that somebody has written since the plan was made.
func mustBeSaved(e entry, now version) bool {
	return now.hasContent() && (e.origin == foreign || now.look() != e.ours.look())
}

// vacate frees a name in the target. All that the plan knows below it is gone already.
func (a *applier) vacate(e entry) error {
	d, name, err := a.target.parent(e.path)
	if err != nil {
		return unlessGone(err)
	}
	now, err := d.stat(name)
	switch {
	case err != nil:
		return err
	case mustBeSaved(e, now):
		return a.setAside(e.path)
	case !now.isDir():
		return d.unlink(name)
	}
	if err := d.rmdir(name); err != unix.ENOTEMPTY {
		return err
	}
	return a.setAside(e.path)
}
