package storage

// What lies near the top of some directories?

import (
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/policy/appdata"
)

// A node repeats a glance as long as it runs, so these limits keep it at a few milliseconds.
const (
	glanceDepth   = 8
	glanceDirsMax = 200
	glanceNames   = 5000
)

// Glance calls visit() for the entries below some directories, level by level. It opens no file, and follows no link
// below the top. It skips what it can't read, and blocks if a disk hangs.
func Glance(ctx context.Context, dirs []string, visit func(path string, entry fs.DirEntry)) {
	Explore(ctx, dirs, func(path string, entry fs.DirEntry) bool {
		visit(path, entry)
		return true
	})
}

// Explore is like Glance, but visit() chooses the directories that it enters. It reports whether it has seen all of their entries.
func Explore(ctx context.Context, dirs []string, visit func(path string, entry fs.DirEntry) (enter bool)) (isWhole bool) {
	opened, seen := 0, 0
	isWhole = true
	for range glanceDepth {
		var below []string
		for _, dir := range dirs {
			if opened == glanceDirsMax || seen >= glanceNames || ctx.Err() != nil {
				return false
			}
			entries, areAll := firstEntries(dir)
			isWhole = isWhole && areAll
			opened++
			seen += len(entries)
			for _, entry := range entries {
				if !appdata.IsData(entry.Name()) || strings.Contains(entry.Name(), ".set-aside-") {
					continue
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

// FirstEntries returns the entries of a small directory, and a part of a large one.
func FirstEntries(dir string) []fs.DirEntry {
	entries, _ := firstEntries(dir)
	return entries
}

func firstEntries(dir string) (_ []fs.DirEntry, areAll bool) {
	file, err := os.Open(dir + "/.") // the dot keeps it from opening a pipe or a device
	if err != nil {
		return nil, false
	}
	defer func() { _ = file.Close() }()
	entries, err := file.ReadDir(namesAtOnce) // a part is enough
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, len(entries) < namesAtOnce && (err == nil || err == io.EOF)
}

// IsLocalDir reports whether a directory exists, and lies on no storage that all machines share.
func IsLocalDir(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir() && mayHaveLocalFiles(dir)
}
