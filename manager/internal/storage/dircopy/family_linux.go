package dircopy

// The files of a database are of use only together. So if one of them is set aside, all are.

import (
	"strings"

	"golang.org/x/sys/unix"
)

// families has the databases of a target: the file of SQLite, LMDB or bbolt, or the directory of the others. The value says whether it is set aside.
type families map[string]bool

// of returns the database that a path belongs to, or "".
func (all families) of(path string) (family string) {
	if len(all) == 0 {
		return ""
	}
	for _, suffix := range []string{"", "-wal", "-shm", "-journal", "-lock"} {
		main := strings.TrimSuffix(path, suffix)
		if _, ok := all[main]; ok {
			family = main
		}
	}
	if parent, name := split(path); name == "lock.mdb" {
		main := pathIn(parent, "data.mdb")
		if _, ok := all[main]; ok {
			family = main
		}
	}
	for path != top { // the outermost counts
		path, _ = split(path)
		if _, ok := all[path]; ok {
			family = path
		}
	}
	return family
}

func (f *fetch) findFamilies() error {
	f.families = families{}
	_, err := walk(f.target.root, skipping(f.except), func(file found) error {
		switch engineOf(file, readHeader) {
		case noEngine:
		case sqlite, lmdb, bbolt:
			f.families[file.path] = false
		default:
			parent, _ := split(file.path)
			f.families[parent] = false
		}
		return f.talk.advance()
	})
	return err
}

// judgeFamilies marks the databases of which the commit would destroy a part.
func (f *fetch) judgeFamilies() error {
	if len(f.families) == 0 {
		return nil
	}
	return f.plan.each(func(e entry) error {
		if family := f.families.of(e.path); family != "" && !f.families[family] {
			f.families[family] = f.wouldBeLost(e)
		}
		return f.talk.advance()
	})
}

// setDirAside repeats a directory of a database, which may need it even if it is empty.
func (a *applier) setDirAside(e entry) error {
	if a.aside == nil {
		if err := a.openAside(); err != nil {
			return err
		}
	}
	d, err := a.aside.dir(e.path)
	if err != nil {
		return err
	}
	return unlessDenied(unix.Fchownat(int(d), "", e.ours.user(), e.ours.group(), unix.AT_EMPTY_PATH))
}
