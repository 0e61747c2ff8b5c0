// Package etc finds the files that hold the settings of a service, and hashes them. Begin with Finder.
package etc

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/standby"
)

// Service is what systemd says about a unit.
type Service struct {
	Files    []string // the unit's files and environment files; they may have wildcards, or be directories
	Lines    []string // its arguments and variables, which may name more
	Packaged []string // its unit file and its program, which lead to its packages

	IsLeftOut  func(file string) bool
	HasWritten func(modified time.Time) bool // the service was starting or stopping then
}

// File is one file of the settings.
type File struct {
	Sum       string // has no key; may be standby.Unreadable
	Generated bool   // the service or an upgrade has written it
}

// Rest is the name of all files beyond standby.SettingsMax together.
const Rest = "rest of the settings"

const (
	visitsMax = 10 * standby.SettingsMax
	depthMax  = 12
	hashedMax = 16 << 20 // bytes; a larger file is data
	textMax   = 1 << 20  // bytes in which to look for the names of other files
)

// Finder finds the settings of one service. It reads a file, or asks the package manager, only after a change.
// The zero value is ready for any goroutine.
type Finder struct {
	Root string // only for tests

	mu       sync.Mutex
	contents map[string]content
	packages packages
}

type content struct {
	File
	info     fs.FileInfo
	names    []string // other files
	isEdited bool     // it is not as its package has it
}

// Find returns the files by their paths. It fails while a package manager is at work, or does not answer.
func (f *Finder) Find(s Service) (_ map[string]File, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	packaged, ok := f.packages.settings(f.Root, s.Packaged)
	if !ok {
		return nil, false
	}
	w := walk{Finder: f, Service: s, found: map[string]content{}, visited: map[string]bool{}}
	for _, file := range s.Files {
		w.visitAll(file, true)
	}
	for _, file := range slices.Concat(packaged, namedByCommands(s.Lines)) {
		w.visitAll(file, true)
	}
	for i := 0; i < len(w.named); i++ { // the list grows
		w.visitAll(w.named[i], false)
	}
	f.contents = w.found
	return w.files(), true
}

// walk is one look at the files.
type walk struct {
	*Finder
	Service
	found   map[string]content
	visited map[string]bool
	named   []string
}

func (w *walk) visitAll(pattern string, withDirs bool) {
	files := []string{pattern}
	if strings.Contains(pattern, "*") {
		files, _ = filepath.Glob(w.Root + pattern)
	}
	for _, file := range files {
		file = path.Clean(strings.TrimPrefix(filepath.ToSlash(file), w.Root))
		if !w.visited[file] && !w.IsLeftOut(file) {
			w.visit(file, w.withoutLinks(file), withDirs, 0)
		}
	}
}

func (w *walk) withoutLinks(file string) string {
	return strings.TrimPrefix(disk.WithoutLinks(w.Root+file), w.Root)
}

// visit judges a path before it touches the target, which may be on a disk of the app.
func (w *walk) visit(file, target string, withDirs bool, depth int) {
	if w.visited[file] || len(w.visited) >= visitsMax || isLeftover(path.Base(file)) || isOfMachine(file) || isOfMachine(target) {
		return
	}
	if w.IsLeftOut(file) || target != file && w.IsLeftOut(target) {
		return
	}
	info, err := os.Stat(w.Root + file)
	switch {
	case err != nil:
	case info.Mode().IsRegular():
		w.visited[file] = true
		c := w.read(file, info)
		w.found[file] = c
		w.named = append(w.named, c.names...)
	case info.IsDir() && withDirs && depth < depthMax && mayHoldSettings(target):
		w.visited[file] = true
		w.visitDir(file, target, depth)
	}
}

func (w *walk) visitDir(dir, target string, depth int) {
	entries, _ := os.ReadDir(w.Root + dir) // what can't be read is missing
	for _, entry := range entries {
		file, itsTarget := path.Join(dir, entry.Name()), path.Join(target, entry.Name())
		if entry.Type()&fs.ModeSymlink != 0 {
			itsTarget = w.withoutLinks(file)
		}
		if isCycle := isBelow(target, itsTarget); !isCycle {
			w.visit(file, itsTarget, true, depth+1)
		}
	}
}

func (w *walk) read(file string, info fs.FileInfo) content {
	old, known := w.contents[file]
	if known && os.SameFile(old.info, info) && old.info.Size() == info.Size() && old.info.ModTime().Equal(info.ModTime()) {
		return old
	}
	unreadable := content{File: File{Sum: standby.Unreadable}}
	if info.Size() > hashedMax {
		return unreadable
	}
	f, err := os.OpenFile(w.Root+file, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	if err != nil {
		return unreadable
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, hashedMax))
	if err != nil {
		return unreadable
	}
	c := content{File: File{Sum: sumOf(text)}, info: info, isEdited: !w.packages.hasBrought(file, text)}
	isUpgrade := !c.isEdited && !old.isEdited // machines get it hours or days apart
	c.Generated = isUpgrade || w.HasWritten(info.ModTime())
	isProgram := bytes.HasPrefix(text, []byte("#!")) || bytes.IndexByte(text, 0) >= 0
	if !isProgram && len(text) <= textMax {
		c.names = namedBySettings(string(text))
	}
	return c
}

func sumOf(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

func (w *walk) files() map[string]File {
	all := map[string]File{}
	var rest []byte
	for _, file := range slices.Sorted(maps.Keys(w.found)) {
		if c := w.found[file]; len(all) < standby.SettingsMax-1 {
			all[file] = c.File
		} else {
			rest = append(rest, file+"\x00"+c.Sum...)
		}
	}
	if rest != nil {
		all[Rest] = File{Sum: sumOf(rest)}
	}
	return all
}
