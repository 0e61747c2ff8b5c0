package dircopy

// What was in the data at the instant? A scan lists the busy directories then. A walk of all directories follows, while the
// app runs: whatever has not changed since before the scan was the same during it.

import (
	"bytes"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
)

// crowdMin is the number of names from which a scan leaves the quiet files of a directory to the walk.
const crowdMin = 2000

// item is one name. Its version is zero if a scan has left it to the walk.
type item struct {
	path string
	version
	isBusy     bool
	attributes map[string]string // of a directory or a busy file
	link       string
}

type scannedDir struct {
	item
	items []item
}

// view is one directory of the data during one pass.
type view struct {
	*shadow
	source    Source
	data      dir
	mapped    mappings
	advance   func() error
	whole     bool  // the scan covers all directories
	eagerFrom int64 // unless 0, small files with a ctime from here on are busy

	dirs map[string]*scannedDir
	busy []item // the regular files
}

// isYoung reports whether a file may have changed since the search for mappings, or may have been written then.
// A time in the future is from before the clock was set back.
func (v *view) isYoung(file version) bool {
	return file.ctime >= v.mapped.at.Add(-writeTime).UnixNano() && file.ctime < time.Now().Add(time.Second).UnixNano()
}

// isRestless reports whether the content of a file may change without a new ctime.
func (v *view) isRestless(it item) bool {
	return it.isRegular() && (v.isYoung(it.version) || len(v.mapped.writersOf(it.path, it.version, v.data)) > 0)
}

func (v *view) isRecent(it item) bool {
	return v.eagerFrom != 0 && it.size <= largeFile && it.ctime >= v.eagerFrom && it.ctime <= time.Now().UnixNano()
}

func (v *view) needsShadow(it item) bool {
	if !it.isRegular() {
		return (v.isRecent(it) || v.isYoung(it.version)) && !it.isDevice()
	}
	return v.isRecent(it) || v.wanted[it.inode] || v.files[it.inode] != nil || v.isRestless(it)
}

func pathIn(parent, name string) string {
	if parent == top {
		return name
	}
	return parent + "/" + name
}

// dataNames returns the names of the data in a directory. One that has gone has none.
func dataNames(d dir, path string) ([]string, error) {
	names, err := d.names()
	if path == top {
		names = slices.DeleteFunc(names, func(name string) bool { return !appdata.IsData(name) })
	}
	return names, about(path, unlessGone(err))
}

// look returns the item of a name. Its version is zero if the name has gone, or if it is left out.
func (v *view) look(d dir, path string) (it item, skip bool, err error) {
	_, name := split(path)
	it.path = path
	it.version, err = d.stat(name)
	if isLeftOut(v.source.Except, path, it.version, err) {
		return item{}, true, nil
	}
	if err != nil || !it.exists() {
		return it, false, about(path, err)
	}
	if err := checkCopyable(path, it.version); err != nil {
		return it, false, err
	}
	return it, false, v.advance()
}

// scan lists the busy directories.
func (v *view) scan() error {
	v.dirs, v.busy = map[string]*scannedDir{}, nil
	return v.scanDir(v.data, top)
}

func (v *view) scanDir(d dir, path string) (err error) {
	result := &scannedDir{item: item{path: path}}
	v.dirs[path] = result
	if result.version, err = d.stat(""); err != nil {
		return about(path, err)
	}
	if result.attributes, err = d.xattrs(); err != nil {
		return about(path, err)
	}
	names, err := dataNames(d, path)
	if err != nil {
		return err
	}
	for _, name := range names {
		child := pathIn(path, name)
		if !v.whole && !v.busyDirs[child] && v.crowds[path][name] {
			result.items = append(result.items, item{path: child})
			continue
		}
		it, isLeftOut, err := v.look(d, child)
		if err == nil && !isLeftOut {
			err = v.scanItem(d, name, &it)
			result.items = append(result.items, it)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scanItem ignores a file that vanishes. The second scan of the pass, or the walk, notices that.
func (v *view) scanItem(d dir, name string, it *item) (err error) {
	it.isBusy = it.exists() && v.needsShadow(*it)
	switch {
	case it.isDir() && (v.whole || v.busyDirs[it.path] || it.isBusy):
		sub, err := d.sub(name)
		if err != nil {
			return about(it.path, unlessGone(err))
		}
		defer sub.close()
		if sub.device() != d.device() {
			return about(it.path, errMount)
		}
		return v.scanDir(sub, it.path)
	case !it.isBusy:
		return nil
	}
	if it.attributes, err = d.xattrsOf(name); err == nil && it.kind() == unix.S_IFLNK {
		it.link, err = d.readlink(name)
	}
	if it.isRegular() {
		v.busy = append(v.busy, *it)
	}
	return about(it.path, unlessGone(err))
}

// differences returns the paths that have changed between two scans. The times of a directory or a pipe don't count.
func differences(first, second map[string]*scannedDir) (paths []string) {
	for path, a := range first {
		b := second[path]
		if b == nil {
			paths = append(paths, path)
			continue
		}
		old := map[string]version{}
		if slices.EqualFunc(a.items, b.items, func(x, y item) bool { return x.path == y.path && x.sameData(y.version) }) {
			continue
		}
		for _, it := range a.items {
			old[it.path] = it.version
		}
		for _, it := range b.items {
			if was, ok := old[it.path]; !ok || !was.sameData(it.version) {
				paths = append(paths, it.path)
			}
			delete(old, it.path)
		}
		for gone := range old {
			paths = append(paths, gone)
		}
	}
	slices.Sort(paths)
	return paths
}

func (v version) sameData(w version) bool {
	if v.hasContent() {
		return v.sameState(w)
	}
	return v.inode == w.inode && v.sameAccess(w)
}

// survey is the walk after a scan. It writes the list of the instant.
type survey struct {
	*view
	pass  int
	add   func(entry) error
	began time.Time

	missed string // the first file that has changed, but that the scan has not covered
	above  []item // the directories on the way that kept lacks
	kept   []item // for the tree of the shadow
	crowds map[string]crowd
	count  int
}

// walk returns the list, which is valid only if nothing was missed. It makes each missed file busy.
func (v *view) walk(pass int) (*listing, *survey, error) {
	s := &survey{view: v, pass: pass, began: time.Now(), crowds: map[string]crowd{}}
	root := v.dirs[top].item
	var encoded bytes.Buffer
	err := encode(&encoded, func(add func(entry) error) error {
		s.add = add
		listed := asTop(root.version, root.attributes)
		listed.sum = namesSum()
		if err := add(entry{path: top, theirs: listed}); err != nil {
			return err
		}
		s.above = []item{root}
		return s.walkDir(v.data, top)
	})
	if err != nil {
		return nil, nil, err
	}
	v.shadow.crowds, v.shadow.count, v.walkTime = s.crowds, s.count, time.Since(s.began)
	for inode, f := range v.files {
		if f.pass != pass {
			v.forget(inode)
		}
	}
	return &listing{entries: encoded.Bytes(), topTime: root.mtime, inode: root.inode, except: v.source.Except}, s, nil
}

func (s *survey) miss(it item) {
	if s.missed == "" {
		s.missed = it.path
	}
	if it.isDir() {
		s.wantDir(it.path)
	} else {
		s.want(it.path, it.inode)
	}
}

// walkDir gets noDir for a scanned directory that has gone since.
func (s *survey) walkDir(d dir, path string) error {
	var items []item
	if scanned := s.dirs[path]; scanned != nil {
		items = scanned.items
	} else {
		names, err := dataNames(d, path)
		if err != nil {
			return err
		}
		now, err := d.stat("")
		if err != nil {
			return about(path, err)
		}
		if s.isYoung(now) {
			s.miss(item{path: path, version: now})
		}
		for _, name := range names {
			items = append(items, item{path: pathIn(path, name)})
		}
	}
	if len(items) >= crowdMin {
		s.crowds[path] = crowd{}
	}
	for _, it := range items {
		if err := s.visit(d, it); err != nil {
			return err
		}
	}
	return nil
}

func (s *survey) visit(d dir, it item) error {
	parent, name := split(it.path)
	if !it.exists() {
		if d == noDir {
			s.miss(it)
			return nil
		}
		now, isLeftOut, err := s.look(d, it.path)
		if err != nil || isLeftOut {
			return err
		}
		it = s.complete(now)
		if !it.exists() {
			return nil
		}
	}
	s.count++
	if it.isBusy {
		s.wantDir(parent)
	} else if quiet := s.crowds[parent]; quiet != nil {
		quiet[name] = true
	}
	scanned := s.dirs[it.path]
	if scanned != nil {
		it.attributes = scanned.attributes
	}
	if err := s.list(it); err != nil || !it.isDir() {
		return err
	}
	return s.descend(d, it, scanned != nil)
}

// complete judges a file that the scan has not seen under this name.
func (s *survey) complete(it item) item {
	if f := s.files[it.inode]; it.isRegular() && f != nil {
		f.pass = s.pass // it may have been renamed
	}
	if !it.exists() || s.needsShadow(it) {
		s.miss(it)
		it.isBusy = true
	}
	return it
}

func (s *survey) list(it item) error {
	listed := it.version
	if s.isRestless(it) {
		listed.traits |= restless
	}
	if it.isBusy {
		listed.traits |= shadowed
		if !it.isRegular() { // it is young
			listed.traits |= fresh
		}
		s.kept = append(append(s.kept, s.above...), it)
		s.above = nil
	}
	if f := s.files[it.inode]; f != nil && it.isRegular() && f.doubted {
		listed.traits |= restless
	}
	return s.add(entry{path: it.path, theirs: listed})
}

func (s *survey) descend(d dir, it item, isScanned bool) error {
	_, name := split(it.path)
	sub := noDir
	if d != noDir {
		opened, err := d.sub(name)
		if err != nil && !isGone(err) {
			return about(it.path, err)
		}
		defer opened.close()
		if now, _ := opened.stat(""); err == nil && now.inode == it.inode {
			sub = opened
		}
	}
	if !isScanned {
		if sub == noDir {
			s.miss(it)
			return nil
		}
		if sub.device() != d.device() {
			return about(it.path, errMount)
		}
		var err error
		if it.attributes, err = sub.xattrs(); err != nil {
			return about(it.path, err)
		}
	}
	if !it.isBusy {
		s.above = append(s.above, it)
	}
	err := s.walkDir(sub, it.path)
	if n := len(s.above) - 1; n >= 0 && s.above[n].path == it.path {
		s.above = s.above[:n]
	}
	return err
}
