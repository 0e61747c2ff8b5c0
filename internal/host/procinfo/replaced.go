package procinfo

import (
	"cmp"
	"os"
	"path"
	"strings"
)

// This file finds processes whose program has been replaced on disk. Without Linux's /proc it finds nothing.

// ProcessesMax limits the work for an app with many workers. They mostly have the same program.
const ProcessesMax = 16

// ProgramWatcher remembers the files that some processes had when it first saw them. The zero value is ready.
type ProgramWatcher struct{ known map[int]process }

type process struct {
	image os.FileInfo // changes if the process executes another program
	files []file
}

type file struct {
	path string
	then os.FileInfo // nil: the file was already deleted
}

// Look returns the path of a replaced program or script of these processes, or "". It blocks if a disk hangs.
func (w *ProgramWatcher) Look(pids []int) (found string) {
	known := map[int]process{}
	for _, pid := range pids[:min(len(pids), ProcessesMax)] {
		dir := procFile(pid, "")
		image, err := os.Stat(dir + "exe")
		if err != nil {
			continue
		}
		p := w.known[pid]
		if !os.SameFile(p.image, image) {
			p = process{image, filesOf(dir)}
		}
		known[pid] = p
		for _, f := range p.files {
			if now, err := os.Stat(dir + "root" + f.path); err == nil && f.differsFrom(now) {
				found = cmp.Or(found, f.path)
			}
		}
	}
	w.known = known
	return found
}

func (f file) differsFrom(now os.FileInfo) bool {
	return !os.SameFile(f.then, now) || f.then.Size() != now.Size()
}

// filesOf returns the program of a process, the link through which it was started, and its script.
func filesOf(dir string) (files []file) {
	exe, _ := os.Readlink(dir + "exe")
	if name, deleted := strings.CutSuffix(exe, " (deleted)"); deleted {
		files = append(files, file{path: name})
	}
	args := strings.Split(read(dir+"cmdline"), "\x00")
	for i, name := range append([]string{exe}, args[:min(len(args), 3)]...) { // an interpreter may have one option
		if !path.IsAbs(name) {
			continue
		}
		if info, err := os.Stat(dir + "root" + name); err == nil && info.Mode().IsRegular() && info.Size() > 0 && (i < 2 || isScript(dir+"root"+name)) {
			files = append(files, file{name, info})
		}
	}
	return files
}

func isScript(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	var head [2]byte
	_, _ = f.ReadAt(head[:], 0)
	return string(head[:]) == "#!"
}
