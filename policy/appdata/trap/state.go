package trap

// Which files would stay behind in a move, which of them are proven state, and which directory stands for them?

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// File is a regular file that is not empty, and that none of the keys data, mount and disposable covers.
type File struct {
	Path    string
	Size    int64
	Mode    fs.FileMode
	Owner   int
	Changed time.Time
	Born    time.Time // only of a database; zero if the file system does not tell
}

// Tree is a directory that may have files of an app.
type Tree struct {
	Dir   string
	Claim Claim
}

// Claim says which files of a tree are the app's.
type Claim int

// The claims.
const (
	Used     Claim = iota // the app works there: the databases of its users, and their files that have changed while it ran
	Owned                 // all files of its users
	Declared              // all files, because its unit or its package names the directory
)

// Place is what the admin must file under "data" or "disposable".
type Place struct {
	Path   string
	IsFile bool     // it lies in a directory that "data" can't name
	Files  []string // a few, the most telling one first
	Count  int
	Size   int64

	IsProven bool // the app is known to need it. Otherwise it is only a question
}

// Recorded returns the places of a node as the app's record has them. The proven ones come first, because a record has only a few.
func Recorded(n node.Name, places []Place) policy.Unfiled {
	var proven, others policy.Unfiled
	for _, p := range places {
		recorded := policy.Place{Node: n, Dir: p.Path, File: cmp.Or(p.Files...), IsProven: p.IsProven}
		if p.IsProven {
			proven = append(proven, recorded)
		} else {
			others = append(others, recorded)
		}
	}
	return append(proven, others...)
}

// filesMax is how many files a place names.
const filesMax = 3

// Sight collects what one look at an app sees.
type Sight struct {
	Since time.Time // the app has run here from then on; zero: it is not known to have run
	Users []int     // of its processes
	Own   []string  // its key data; a place may take the place of such a directory
	Other []string  // what other apps, its disks and the node have; no place may contain that

	places map[string]*Place
	seen   map[string]bool // the files that places name

	lastDir, lastPlace string // most files have the same place as the one before
}

// Add notes a file of a tree, if that is the app's.
func (s *Sight) Add(t Tree, f File) {
	isOfApp := slices.Contains(s.Users, f.Owner)
	switch {
	case t.Claim != Declared && !isOfApp:
	case t.Claim == Used && !s.hasChanged(f) && !IsDatabase(f.Path):
	default:
		s.note(s.placeIn(t.Dir, f.Path), f, s.isLiveDatabase(f))
	}
}

// AddOpen notes a file that the app has open for writing. That is a proof, but one that looks like a log or a lock
// must not cost the app its failover, so it is only a question.
func (s *Sight) AddOpen(trees []Tree, f File) {
	top := path.Dir(f.Path)
	if i := slices.IndexFunc(trees, func(t Tree) bool { return appdata.Contains(t.Dir, top) }); i >= 0 {
		top = trees[i].Dir
	}
	s.note(s.placeIn(top, f.Path), f, !IsScratchFile(f.Path))
}

// AddEarlier notes a file that an earlier look has found. A file need not be open at each look.
func (s *Sight) AddEarlier(place string, f File, isProof bool) {
	s.note(s.placeIn(place, f.Path), f, isProof || s.isLiveDatabase(f))
}

// Knows reports whether a further file of a tree would add nothing but its size.
func (s *Sight) Knows(t Tree, file string) bool {
	p := s.places[s.placeIn(t.Dir, file)]
	return p != nil && (p.IsProven || !IsDatabase(file))
}

func (s *Sight) hasChanged(f File) bool { return !s.Since.IsZero() && f.Changed.After(s.Since) }

// dumpTime is how long it may take to save the copy of a database.
const dumpTime = 5 * time.Second

// isLiveDatabase reports whether a database has changed while the app ran. A copy that somebody has saved is only new.
func (s *Sight) isLiveDatabase(f File) bool {
	isOnlyNew := f.Born.After(s.Since) && f.Changed.Sub(f.Born) < dumpTime
	return s.hasChanged(f) && !isOnlyNew && IsDatabase(f.Path)
}

func (s *Sight) note(place string, f File, isProof bool) {
	if s.places == nil {
		s.places = map[string]*Place{}
		s.seen = map[string]bool{}
	}
	p := s.places[place]
	if p == nil {
		p = &Place{Path: place, IsFile: place == f.Path}
		s.places[place] = p
	}
	if !s.seen[f.Path] {
		p.Count++
		p.Size += f.Size
	}
	// Later looks see the first file again, however large the tree is. A database may still become a proof.
	isBetter := isProof || len(p.Files) > 0 && IsDatabase(f.Path) && !IsDatabase(p.Files[0])
	switch {
	case isBetter && !p.IsProven:
		rest := slices.DeleteFunc(p.Files, func(file string) bool { return file == f.Path })
		p.Files = append([]string{f.Path}, rest[:min(len(rest), filesMax-1)]...)
		p.IsProven = isProof
	case len(p.Files) < filesMax && !s.seen[f.Path]:
		p.Files = append(p.Files, f.Path)
	default:
		return
	}
	s.seen[f.Path] = true
}

// Places returns what the look has seen, together with some more places.
func (s *Sight) Places(more ...Place) (outer []Place) {
	all := slices.Clone(more)
	for _, dir := range slices.Sorted(maps.Keys(s.places)) {
		all = append(all, *s.places[dir])
	}
	slices.SortStableFunc(all, func(a, b Place) int { return strings.Compare(a.Path, b.Path) })
	for _, p := range all {
		i := slices.IndexFunc(outer, func(o Place) bool { return appdata.Contains(o.Path, p.Path) })
		if i < 0 {
			outer = append(outer, p)
		} else {
			outer[i].absorb(p)
		}
	}
	return outer
}

func (p *Place) absorb(inner Place) {
	p.Count += inner.Count
	p.Size += inner.Size
	if inner.IsProven && !p.IsProven {
		p.Files = slices.Concat(inner.Files, p.Files)
		p.IsProven = true
	} else {
		p.Files = slices.Concat(p.Files, inner.Files)
	}
	p.Files = p.Files[:min(len(p.Files), filesMax)]
}

// placeIn returns the largest directory between top and a file that the key "data" can name, or else the file.
// It stays beside the app's present data as long as it can, because the admin has chosen that.
func (s *Sight) placeIn(top, file string) string {
	if top == file {
		top = path.Dir(file)
	}
	parent := path.Dir(file)
	if key := top + "\x00" + parent; key == s.lastDir {
		return s.lastPlace
	}
	dir := widen(top, parent)
	for dir != parent && (IsSharedDir(dir) || holdsAny(dir, s.Other) || holdsAny(dir, s.Own)) {
		next, _, _ := strings.Cut(strings.TrimPrefix(parent[len(dir):], "/"), "/")
		dir = path.Join(dir, next)
	}
	isOfSystem := IsSharedDir(dir) && dir != webRoot || appdata.CheckDir(dir) != ""
	if isOfSystem || holdsAny(dir, s.Other) {
		return file
	}
	s.lastDir = top + "\x00" + parent
	s.lastPlace = dir
	return dir
}

// widen returns the directory of a volume or of a package's service in place of a part of it.
func widen(top, dir string) string {
	if volume := ofVolume.FindString(dir); volume != "" {
		return volume
	}
	if service := serviceDir.FindString(dir); service != "" {
		return service
	}
	return top
}

func holdsAny(dir string, paths []string) bool {
	return slices.ContainsFunc(paths, func(inner string) bool { return appdata.Contains(dir, inner) })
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
