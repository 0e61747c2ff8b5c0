package dircopy

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
)

// tick is how far the time of a file may lag behind the clock.
const tick = 10 * time.Millisecond

const (
	pathMax  = unix.PathMax - 64 // bytes; rsync needs room for a prefix
	depthMax = 1000              // names in a path; rsync 3.5 stops at 1,024
)

var (
	errMount   = errors.New("a mount point or a subvolume inside the data can't be copied. Mount it outside the data, and add that place to data")
	errTooLong = fmt.Errorf("this path is too long to be copied: the limit is %d bytes. Shorten it", pathMax)
	errTooDeep = fmt.Errorf("this path is too deep to be copied: the limit is %d levels. Move it up", depthMax)
)

func depthOf(path string) int { return strings.Count(path, "/") + 1 }

func checkCopyable(path string, v version) error {
	switch {
	case v.is(mounted):
		return about(path, errMount)
	case len(path) > pathMax:
		return about(path, errTooLong)
	case depthOf(path) > depthMax:
		return about(path, errTooDeep)
	}
	return nil
}

// found is a file that a walk has reached.
type found struct {
	version
	in         dir
	name, path string
}

type walker struct {
	skip    filter
	visit   func(found) error
	began   int64
	device  uint64
	stirred bool
}

// walk visits all data below root, each directory before its sorted names. It reports whether a directory has changed
// meanwhile in such a way that the walk may have missed a renamed file.
func walk(root dir, skip filter, visit func(found) error) (stirred bool, err error) {
	w := walker{skip: skip, visit: visit, began: time.Now().Add(-tick).UnixNano(), device: root.device()}
	err = w.children(root, "")
	return w.stirred, err
}

func (w *walker) children(d dir, prefix string) error {
	first, err := d.stat("")
	if err != nil {
		return about(prefix, err)
	}
	names, err := d.names()
	if unlessGone(err) != nil {
		return about(prefix, err)
	}
	now, err := d.stat("")
	if err != nil {
		return about(prefix, err)
	}
	// The top directory has just got its stamp, and nothing is read before it.
	if now.ctime != first.ctime || prefix != "" && now.ctime >= w.began {
		w.stirred = true
	}
	for _, name := range names {
		if prefix == "" && !appdata.IsData(name) {
			continue
		}
		if err := w.child(d, name, prefix+name); err != nil {
			return err
		}
	}
	return nil
}

func (w *walker) child(d dir, name, path string) error {
	v, err := d.stat(name)
	switch {
	case w.skip(path, v, err):
		return nil
	case err != nil:
		return about(path, err)
	case !v.exists():
		w.stirred = true
		return nil
	}
	if err := checkCopyable(path, v); err != nil {
		return err
	}
	if err := w.visit(found{v, d, name, path}); err != nil || !v.isDir() {
		return err
	}
	sub, err := d.sub(name)
	if err != nil {
		w.stirred = true
		return about(path, unlessGone(err))
	}
	defer sub.close()
	if sub.device() != w.device {
		return about(path, errMount)
	}
	return w.children(sub, path+"/")
}
