package dircopy

// Where do the files go that a copy must not destroy? Their directory is in a wrapper that only the node's user can enter. At the end it looks
// like the data's directory, so that "cp -a" brings the files back without locking the app out. [Asides] has it from then on.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/regent/regent/policy/appdata"
)

// The parts of a path such as /srv/.regent-stamp-aside.3fa91c2e/www.set-aside-2027-01-02T204024.758Z.
const (
	wrapperPrefix = appdata.FilePrefix + "aside." // so it is no data, and a pattern such as conf.d/* does not match it
	asideMark     = ".set-aside-"
	asideDate     = "2006-01-02T150405.000Z"
	insideName    = "_top" // in place of the data's name, if the wrapper is inside the data
)

// asideID has the host's name in it, because two standbys may commit in the same millisecond.
func asideID(unwrappedPath string) string {
	host, _ := os.Hostname() // the time nearly always differs anyway
	return digest(host + unwrappedPath)[:8]
}

// changingIndex keeps a commit and [Asides] from undoing each other's changes of an asideFile.
var changingIndex sync.Mutex

func addPath(index, path string) error {
	changingIndex.Lock()
	defer changingIndex.Unlock()
	all := readPaths(index)
	if slices.Contains(all, path) {
		return nil
	}
	return save(index, append(all, path))
}

func dropPath(index, path string) error {
	changingIndex.Lock()
	defer changingIndex.Unlock()
	return save(index, slices.DeleteFunc(readPaths(index), func(other string) bool { return other == path }))
}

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
	home, dataName := filepath.Dir(target), filepath.Base(target)
	if a.inside {
		home, dataName = target, insideName
	}
	name := fmt.Sprintf("%.50s%s%s", dataName, asideMark, a.time.UTC().Format(asideDate))
	return filepath.Join(home, wrapperPrefix+asideID(target+name), name), nil
}

// openAside notes the directory before it makes it, so that no crash can hide it.
func (a *applier) openAside() error {
	path, err := a.asidePath()
	if err != nil {
		return err
	}
	if a.isFresh { // first, or the status would tell of it for a moment
		if err := addPath(a.keeper.file(freshFile), path); err != nil {
			return err
		}
	}
	if err := addPath(a.keeper.file(asideFile), path); err != nil {
		return err
	}
	a.keeper.OnAside()
	wrapper, err := a.hold(a.home.private(filepath.Base(filepath.Dir(path)), true))
	if err != nil {
		return err
	}
	root, err := a.hold(wrapper.make(filepath.Base(path)))
	a.aside = &tree{root: root, create: true}
	return err
}

// reopenAside continues in the directory of an interrupted run.
func (a *applier) reopenAside() error {
	path, err := a.asidePath()
	if err != nil || !slices.Contains(a.keeper.paths(asideFile), path) {
		return err
	}
	return a.openAside()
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
