package workload

// What do the shell scripts of an app say?

import (
	"path/filepath"
	"slices"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
)

// ofPackage matches scripts that have branches for many ways to run them. Which one counts is not in their text.
var ofPackage = lazy.Compile(`^(/usr)?/(s?bin|lib\w*|share)/|^/etc/init\.d/`)

// Scripts returns the texts of the admin's shell scripts that these commands run in a directory.
func (d Definition) Scripts(dir string, commands ...[]string) (texts []string) {
	for _, command := range commands {
		for _, word := range config.ProgramsIn(command) {
			if text := d.readScript(dir, word); text != "" && !slices.Contains(texts, text) {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

func (d Definition) readScript(dir, word string) string {
	paths := []string{word}
	if !filepath.IsAbs(word) {
		paths = []string{filepath.Join("/", dir, word), filepath.Join("/usr/local/bin", word), filepath.Join("/usr/local/sbin", word)}
	}
	for _, path := range paths {
		if d.onDisk(path) || ofPackage.MatchString(disk.WithoutLinks(path)) {
			continue
		}
		if text := readStart(path); appdata.IsShellScript(path, text) {
			return text
		}
	}
	return ""
}
