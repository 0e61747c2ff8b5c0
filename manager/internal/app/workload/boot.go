package workload

// What does an app need from the boot of its machine?

import (
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/compose"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
)

// StillStarting returns a unit that the app needs, and that systemd has yet to start, or "". It blocks if a disk hangs.
func (w Workload) StillStarting() string {
	needs := systemdunit.Needs{Paths: w.namedPaths}
	switch w.body.(type) {
	case project:
		needs.Daemon = compose.DaemonUnit
	case unit:
		needs.Unit = w.def.Unit
	case inGo, none:
		if len(w.def.Data) == 0 {
			return ""
		}
	}
	return systemdunit.StillStarting(needs)
}

// namedPaths returns the absolute paths in the app's definition, and where their links lead.
func (w Workload) namedPaths() (paths []string) {
	words := []string{w.def.Dir}
	for _, arg := range w.def.Command { // a path may follow a flag, or stand in a line for the shell
		words = append(words, strings.FieldsFunc(arg, func(r rune) bool { return r == '=' || unicode.IsSpace(r) })...)
	}
	for _, dir := range w.def.Data {
		words = append(words, string(dir))
	}
	if w.def.Compose != "" {
		words = slices.Concat(words, []string{w.def.Compose}, w.def.process().Project().MountedPaths())
	}
	for _, word := range words {
		if filepath.IsAbs(word) {
			paths = append(paths, filepath.Clean(word), disk.WithoutLinks(word))
		}
	}
	return paths
}
