package dircopy

// Does copy_except match a file of a database? Only a walk through all that it leaves out can tell.

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/policy/appdata"
)

// matcher is one walk through one directory of the data.
type matcher struct {
	*inquiry
	dir    string
	device uint64
	found  func(appdata.Match)
}

// FindMatches calls found() for the databases of which the patterns match a file. It skips what it can't read, and enters no mount.
func (s *Search) FindMatches(ctx context.Context, scope Scope, found func(appdata.Match)) {
	l := s.begin(ctx, scope)
	matches := map[string]appdata.Match{} // of the busy files, by their whole paths
	for _, path := range scope.Paths {
		root, err := resolve(path, false)
		if err != nil {
			continue
		}
		m := matcher{l, path, root.device(), func(m appdata.Match) {
			if m.Kind == appdata.Presumed {
				matches[filepath.Join(m.Dir, m.File)] = m
			} else {
				found(m)
			}
		}}
		m.children(root, "", "", nil)
		root.close()
	}
	for _, path := range l.rewritten() {
		found(matches[path])
	}
}

// children gets the pattern that has matched the directory or one above it, and the databases that it is in.
func (m matcher) children(d dir, prefix, pattern string, nests []appdata.Nest) {
	entries := d.entries()
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	patternFor := func(path string, isDir bool) string {
		if pattern != "" {
			return pattern
		}
		return m.Except.Matching(path, isDir)
	}
	own := appdata.NestsIn(prefix, names)
	for _, nest := range own {
		for _, path := range nest.Fleeting() {
			if p := patternFor(path, false); p != "" {
				m.found(appdata.Match{Dir: m.dir, File: path, Pattern: p, Kind: nest.Kind, Nest: nest, IsMissing: true})
			}
		}
	}
	nests = slices.Concat(nests, own)
	told := make([]bool, len(nests)) // one file in each directory is enough
	for _, e := range entries {
		if m.ctx.Err() != nil {
			return
		}
		if prefix == "" && !appdata.IsData(e.Name()) {
			continue
		}
		path := prefix + e.Name()
		match := appdata.Match{Dir: m.dir, File: path, Pattern: patternFor(path, e.IsDir())}
		if match.Pattern != "" {
			i := slices.IndexFunc(nests, func(n appdata.Nest) bool { return n.Needs(path, e.IsDir()) })
			switch {
			case i >= 0 && !told[i]:
				told[i] = true
				match.Kind, match.Nest = nests[i].Kind, nests[i]
			case i < 0 && e.Type().IsRegular():
				match.Kind = m.kindOf(d, e.Name(), path)
			}
		}
		if match.Kind != "" {
			m.found(match)
		}
		if e.IsDir() {
			m.descend(d, e.Name(), path, match.Pattern, nests)
		}
	}
}

func (m matcher) descend(d dir, name, path, pattern string, nests []appdata.Nest) {
	if v, err := d.stat(name); err != nil || v.is(mounted) || checkCopyable(path, v) != nil {
		return
	}
	sub, err := d.sub(name)
	if err != nil {
		return
	}
	defer sub.close()
	if sub.device() == m.device {
		m.children(sub, path+"/", pattern, nests)
	}
}

// kindOf returns the kind of a database that is one file, or "". For a busy file it returns Presumed, which the rest of the search must prove.
func (m matcher) kindOf(d dir, name, path string) string {
	for _, suffix := range []string{"-wal", "-journal"} {
		if main, ok := strings.CutSuffix(name, suffix); ok && main != "" {
			v, _ := d.stat(main) // a missing file has no engine
			if engineOf(found{v, d, main, path}, m.header) == sqlite {
				return engineNames[sqlite]
			}
		}
	}
	v, _ := d.stat(name)
	file := found{v, d, name, path}
	if e := engineOf(file, m.header); e != noEngine {
		return engineNames[e]
	}
	if !strings.HasSuffix(name, "-shm") && m.note(m.dir, file) { // SQLite makes that file anew
		return appdata.Presumed
	}
	return ""
}

// entries knows the kinds of the files without a stat of each. It returns what it can read.
func (d dir) entries() []fs.DirEntry {
	f, err := d.file(".")
	if err != nil {
		return nil
	}
	defer release(f)
	entries, _ := f.ReadDir(0)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries
}
