package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// shareDir has the manual, the man pages, the scripts for shells and the schema, as they lie below /usr/share.
func shareDir() string { return filepath.Join(filepath.Dir(*binary), "share") }

// writeShare lets regent describe itself, and adds the manual. A program for another machine can't run here.
func writeShare() error {
	cmd := exec.Command(*binary, "write-share", shareDir())
	if runtime.GOOS != "linux" || runtime.GOARCH != *arch {
		cmd = exec.Command("go", "run", "-ldflags", "-X main.release="+*version, "./cmd/regent", "write-share", shareDir())
	}
	if err := os.RemoveAll(shareDir()); err != nil {
		return err
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return err
	}
	return writeManual(filepath.Join(shareDir(), "doc", "regent"))
}

// shareEntries returns these files for the archive.
func shareEntries() (entries []entry, _ error) {
	err := fs.WalkDir(os.DirFS(shareDir()), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			entries = append(entries, entry{"regent/share/" + name, 0o644, filepath.Join(shareDir(), name)})
		}
		return err
	})
	return entries, err
}
