package trap

// Which files of an app are state, and which directory should its key "data" name for them?

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/appdata"
)

// File is a regular file that is not empty, and that none of the keys data, mount and disposable covers.
type File struct {
	Path    string
	Size    int64
	Mode    fs.FileMode
	Changed time.Time

	IsForeign bool // none of the app's users owns it
}

// Tree is a directory that may have state.
type Tree struct {
	Dir   string
	Claim Claim
	Files []File

	HasProgram bool // it has a directory for which IsProgramDir is true
	IsPartial  bool // some of its files may be missing from Files
}

// Claim says how much a directory has to do with the app.
type Claim int

// The claims.
const (
	Used     Claim = iota // the app works there, but others may too
	Owned                 // it belongs to a user that only the app has
	Declared              // the unit's StateDirectory=
)

// deployTime is how far apart the files of one deployment may arrive.
const deployTime = time.Minute

// IsProgramDir reports whether a directory with this name shows that a program is installed beside it.
func IsProgramDir(name string) bool { return programDir.MatchString(name) }

func (f File) isProgram() bool {
	return programFile.MatchString(f.Path) || f.Mode&0o111 != 0 && binaryFile.MatchString(f.Path) && !IsDatabase(f.Path)
}

// Sight is what one look at an app has seen.
type Sight struct {
	Open  []File // the app has them open for writing
	Trees []Tree
	Since time.Time // the app has run here from then on; zero: it is not known to have run
	Named []string  // the paths in the keys data and mount
}

// State returns the directories in which the app has state, sorted. A file that has no directory of its own stands for itself.
func (s Sight) State() []string {
	s.Trees = slices.Clone(s.Trees)
	for i, t := range s.Trees { // once for all files of a tree
		s.Trees[i].HasProgram = t.HasProgram || slices.ContainsFunc(t.Files, File.isProgram)
	}
	var dirs []string
	for _, t := range s.Trees {
		for _, f := range t.state(s.Since) {
			dirs = append(dirs, s.placeIn(t, f.Path))
		}
	}
	for _, f := range s.Open {
		if !isScratchFile(f.Path) {
			dirs = append(dirs, s.placeOf(f.Path))
		}
	}
	return Outermost(dirs)
}

// state tells the files that the app has written from those that somebody has installed.
func (t Tree) state(since time.Time) (found []File) {
	var deployed []time.Time
	var newest time.Time
	for _, f := range t.Files {
		if !f.isProgram() {
			continue
		}
		isPage := strings.HasPrefix(path.Ext(f.Path), ".htm") // an app may make one beside its state
		if f.Changed.After(since) && !(isPage && t.Claim == Owned) {
			deployed = append(deployed, f.Changed)
		}
		if f.Changed.After(newest) {
			newest = f.Changed
		}
	}
	slices.SortFunc(deployed, time.Time.Compare)
	for _, f := range t.Files {
		inside := strings.TrimPrefix(f.Path, t.Dir+"/")
		next, _ := slices.BinarySearchFunc(deployed, f.Changed, time.Time.Compare)
		nearest := deployed[max(next-1, 0):min(next+1, len(deployed))]
		cameWith := func(program time.Time) bool { return f.Changed.Sub(program).Abs() < deployTime }
		switch {
		case f.IsForeign, isScratchFile(inside):
		case t.Claim == Used && f.Mode&0o222 == 0: // nobody may write to it
		case t.Claim == Declared, IsDatabase(f.Path):
			found = append(found, f)
		case f.isProgram(), t.isSetUp(inside):
		case !since.IsZero() && f.Changed.After(since) && !slices.ContainsFunc(nearest, cameWith):
			found = append(found, f)
		case textFile.MatchString(inside):
		case t.Claim == Owned && f.Changed.Sub(newest) > deployTime:
			found = append(found, f)
		}
	}
	return found
}

// isSetUp reports whether people change this file of the tree, and the app does not.
func (t Tree) isSetUp(inside string) bool {
	name := path.Base(inside)
	isOwnSettings := textFile.MatchString(name) && strings.HasPrefix(name, path.Base(t.Dir)+".") // as in shop/shop.yaml
	isAsset := assetFile.MatchString(inside) && !ofUsers.MatchString(inside)
	return settingsFile.MatchString(name) || shellFile.MatchString(inside) || isOwnSettings || isAsset
}

// placeIn returns the whole tree, unless that is a home, or has a program or named data too.
func (s Sight) placeIn(t Tree, file string) string {
	isMixed := t.HasProgram || isHome(t.Dir)
	if t.Claim == Declared || serviceDir.FindString(t.Dir) == t.Dir {
		isMixed = false
	}
	if !isMixed && !s.hasNamed(t.Dir) {
		return t.Dir
	}
	first, _, isDeeper := strings.Cut(strings.TrimPrefix(file, t.Dir+"/"), "/")
	if !isDeeper && t.Claim == Used && isHome(t.Dir) {
		return file
	}
	if !isDeeper {
		return t.Dir
	}
	return s.besideNamed(path.Join(t.Dir, first), file)
}

// isHome matters because a copy would replace a person's home on the standbys.
func isHome(dir string) bool { return path.Dir(dir) == "/home" }

// serviceDir matches the directory that a package makes for its service.
var serviceDir = regexp.MustCompile(`^/var/(lib|spool)/(private/)?[^/]+`)

// placeOf returns the directory for a file that the app has open.
func (s Sight) placeOf(file string) string {
	dir := path.Dir(file)
	if volume := ofVolume.FindString(dir); volume != "" {
		return volume
	}
	for _, t := range s.Trees {
		if appdata.Contains(t.Dir, dir) {
			return s.placeIn(t, file)
		}
	}
	if IsSystemDir(dir) || isHome(dir) {
		return file
	}
	if top := serviceDir.FindString(dir); top != "" {
		return s.besideNamed(top, file)
	}
	return dir
}

// besideNamed goes down from dir towards the file, until it has left the named paths behind.
func (s Sight) besideNamed(dir, file string) string {
	for s.hasNamed(dir) && dir != path.Dir(file) {
		next, _, _ := strings.Cut(strings.TrimPrefix(file, dir+"/"), "/")
		dir = path.Join(dir, next)
	}
	return dir
}

func (s Sight) hasNamed(dir string) bool {
	return slices.ContainsFunc(s.Named, func(named string) bool { return appdata.Contains(dir, named) })
}

// Outermost sorts paths, and leaves out those that lie inside another.
func Outermost(paths []string) (outer []string) {
	for _, each := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		if !slices.ContainsFunc(outer, func(dir string) bool { return appdata.Contains(dir, each) }) {
			outer = append(outer, each)
		}
	}
	return outer
}
