package dircopy

// Where do the files go that a copy must not destroy? Their directories are private while they are filled. At the end they look
// like those of the data, so that "cp -a" brings the files back without locking the app out.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/regent/regent/internal/policy/appdata"
)

func (a *applier) setAside(path string) error {
	if a.aside == nil {
		if err := a.openAside(); err != nil {
			return err
		}
	}
	for n, free := 2, path; ; n++ {
		taken, err := a.aside.stat(free)
		if err != nil {
			return err
		}
		if !taken.exists() {
			return moveBetween(&a.target, a.aside, path, free)
		}
		free = fmt.Sprint(path, ".", n)
	}
}

func (a *applier) asidePath() (string, error) {
	target, err := os.Readlink(procPath(int(a.target.root)))
	if err != nil {
		return "", err
	}
	date := a.time.UTC().Format("2006-01-02T150405.000Z")
	if a.inside {
		return filepath.Join(target, appdata.FilePrefix+string(a.keeper.app)+".set-aside-"+date), nil
	}
	return filepath.Join(filepath.Dir(target), fmt.Sprintf("%.50s.set-aside-%s", filepath.Base(target), date)), nil
}

// openAside notes the directory before it makes it, so that no crash can hide it.
func (a *applier) openAside() error {
	path, err := a.asidePath()
	if err != nil {
		return err
	}
	if all := a.keeper.Aside(); !slices.Contains(all, path) {
		if err := save(a.keeper.file(asideFile), append(all, path)); err != nil {
			return err
		}
	}
	root, err := a.hold(a.home.private(filepath.Base(path), true))
	a.aside = &tree{root: root, create: true}
	return err
}

// reopenAside continues in the directory of an interrupted run, which may have the owner of the data already.
func (a *applier) reopenAside() error {
	path, err := a.asidePath()
	if err != nil || !slices.Contains(a.keeper.Aside(), path) {
		return err
	}
	root, err := a.hold(a.home.sub(filepath.Base(path)))
	if err != nil {
		return unlessGone(err)
	}
	found, err := root.stat("")
	if err != nil {
		return err
	}
	data, err := a.target.root.stat("")
	if err != nil {
		return err
	}
	if found.user() == os.Geteuid() || found.user() == data.user() {
		a.aside = &tree{root: root, create: true}
	}
	return nil
}

// finishDirAside gives the counterpart of a directory, if it has one, the attributes of that directory.
func (a *applier) finishDirAside(e entry) error {
	if a.aside == nil || !e.ours.isDir() {
		return nil
	}
	a.aside.create = false
	counterpart, err := a.aside.dir(e.path)
	a.aside.create = true
	if err != nil {
		return unlessGone(err)
	}
	d, err := a.target.dir(e.path)
	if err != nil {
		return unlessGone(err)
	}
	model := e.ours
	if e.step == place && e.staged.isDir() {
		model = e.staged
	}
	return counterpart.adopt(d, model)
}
