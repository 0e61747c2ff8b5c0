package storage

// What lies near the top of some directories?

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/policy/appdata"
)

// Reach limits a look at a tree.
type Reach struct{ depth, dirs, names, namesInDir int }

// Near takes a few milliseconds, because a node repeats a glance as long as it runs.
func Near() Reach { return Reach{depth: 8, dirs: 200, names: 5000, namesInDir: namesAtOnce} }

// Nearest is a fifth of Near, for a tree that the node also reads whole now and then.
func Nearest() Reach { return Reach{depth: 8, dirs: 40, names: 1000, namesInDir: namesAtOnce} }

// Levels reads only the top of a tree.
func Levels(depth int) Reach {
	return Reach{depth: depth, dirs: 500, names: 10_000, namesInDir: namesAtOnce}
}

// Whole ends only with its context.
func Whole() Reach { return Reach{math.MaxInt, math.MaxInt, math.MaxInt, math.MaxInt} }

// Glance calls visit() for the entries below some directories, level by level. It opens no file, and follows no link
// below the top. It skips what it can't read, and blocks if a disk hangs.
func Glance(ctx context.Context, dirs []string, visit func(path string, entry fs.DirEntry)) {
	Explore(ctx, dirs, Near(), func(path string, entry fs.DirEntry) bool {
		visit(path, entry)
		return true
	})
}

// Explore is like Glance, but visit() chooses the directories that it enters. It reports whether it has seen all of their entries.
func Explore(ctx context.Context, dirs []string, reach Reach, visit func(path string, entry fs.DirEntry) (enter bool)) (isWhole bool) {
	opened, seen := 0, 0
	isWhole = true
	for level := 0; level < reach.depth && len(dirs) > 0; level++ {
		var below []string
		for _, dir := range dirs {
			if opened == reach.dirs || seen >= reach.names || ctx.Err() != nil {
				return false
			}
			entries, areAll := firstEntries(dir, reach.namesInDir)
			isWhole = isWhole && areAll
			opened++
			seen += len(entries)
			for _, entry := range entries {
				if !appdata.IsData(entry.Name()) || strings.Contains(entry.Name(), ".set-aside-") {
					continue
				}
				if ctx.Err() != nil {
					return false
				}
				path := filepath.Join(dir, entry.Name())
				if visit(path, entry) && entry.IsDir() {
					below = append(below, path)
				}
			}
		}
		dirs = below
	}
	return isWhole && len(dirs) == 0
}

func firstEntries(dir string, limit int) (_ []fs.DirEntry, areAll bool) {
	file, err := os.Open(dir + "/.") // the dot keeps it from opening a pipe or a device
	if err != nil {
		return nil, errors.Is(err, fs.ErrNotExist)
	}
	defer func() { _ = file.Close() }()
	entries, err := file.ReadDir(limit)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, len(entries) < limit && (err == nil || err == io.EOF)
}

// IsLocalDir reports whether a directory exists, and lies on no storage that all machines share.
func IsLocalDir(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir() && mayHaveLocalFiles(dir)
}
