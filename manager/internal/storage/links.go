package storage

// Which symbolic links lead out of an app's data?

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata"
)

// namesAtOnce lets the search end in time in a huge directory.
const namesAtOnce = 1000

// linkSearch goes level by level through all directories. Links such as pg_wal lie near the top, so a search that has
// to end early has found them.
type linkSearch struct {
	moving  []string // the directories that move with the app, without links in their paths
	waiting []subdirectory
	found   []appdata.Link
	targets map[string]bool // those that were judged already
}

type subdirectory struct {
	path   string
	inside string // its path in the data, with a slash at the end; empty at the top
	except appdata.Except
}

// FindLinks returns the links in dirs whose targets would stay behind, one for each target. It skips what it can't read,
// and returns what it has found when ctx ends. The paths in moving must have no links. It blocks if a disk hangs.
// except says what the copies of a directory leave out.
func FindLinks(ctx context.Context, dirs, moving []string, except map[string]appdata.Except) []appdata.Link {
	s := linkSearch{moving: moving, targets: map[string]bool{}}
	for _, dir := range dirs {
		s.waiting = append(s.waiting, subdirectory{path: dir, except: except[dir]})
	}
	for len(s.waiting) > 0 && ctx.Err() == nil {
		next := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.read(ctx, next)
	}
	return s.found
}

// read uses no os.Root, whose ReadDir asks the kernel about each single file.
func (s *linkSearch) read(ctx context.Context, dir subdirectory) {
	file, err := os.Open(dir.path + "/.") // the dot keeps it from opening a pipe or a device
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()
	for ctx.Err() == nil {
		entries, err := file.ReadDir(namesAtOnce)
		// The order makes all nodes name the same links.
		slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
		for _, entry := range entries {
			path := filepath.Join(dir.path, entry.Name())
			inside := dir.inside + entry.Name()
			switch {
			case dir.inside == "" && !appdata.IsData(entry.Name()):
			case dir.except.LeavesOut(inside, entry.IsDir()):
			case entry.IsDir():
				s.waiting = append(s.waiting, subdirectory{path, inside + "/", dir.except})
			case entry.Type() == fs.ModeSymlink:
				s.judge(path)
			}
		}
		if err != nil {
			return
		}
	}
}

func (s *linkSearch) judge(path string) {
	text, err := os.Readlink(path)
	if err != nil || isOfProcess(text) {
		return
	}
	link := appdata.Link{Path: path}
	link.Target, err = filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) { // the app may create the target, or its disk is not mounted yet
		link.Target = disk.WithoutLinks(path)
		link.Dangles = true
	} else if err != nil {
		return
	}
	if s.targets[link.Target] {
		return
	}
	s.targets[link.Target] = true
	if link.Leaves(s.moving) && mayHaveLocalFiles(link.Target) {
		s.found = append(s.found, link)
	}
}

// isOfProcess is true for a link such as /dev/stdout, which leads elsewhere for the app than for the node.
func isOfProcess(text string) bool {
	return strings.HasPrefix(text, "/dev/std") || appdata.Contains("/dev/fd", text) || appdata.Contains("/proc", text)
}

// mayHaveLocalFiles is false for a socket or a device, and for storage that all machines share.
// For a path that is missing, it judges the place where the file would be created.
func mayHaveLocalFiles(path string) bool {
	info, err := os.Stat(path)
	if parent := filepath.Dir(path); errors.Is(err, fs.ErrNotExist) && parent != path {
		return mayHaveLocalFiles(parent)
	}
	if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
		return false
	}
	target := opened{device: deviceOf(info)}
	return !target.isRemote()
}
