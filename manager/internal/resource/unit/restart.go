package unit

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// unitDirs are those of systemd.unit(5) in which people and packages put units. The first one wins.
var unitDirs = []string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system"}

var restartLine = lazy.Compile(`(?m)^[ \t]*Restart[ \t]*=[ \t]*([a-z-]*)`)

// OwnRestart returns the unit's setting Restart, or "" if it has none. It reads the files, because systemd shows the
// value of regent's drop-in.
func OwnRestart(name string) string { return ownRestart(unitDirs, name) }

func ownRestart(dirs []string, name string) (value string) {
	names := []string{name}
	if template, _, isInstance := strings.Cut(name, "@"); isInstance {
		names = []string{template + "@.service", name}
	}
	files := map[string]string{} // by the name of a drop-in; "" is the unit's own file
	for _, name := range names {
		for _, dir := range slices.Backward(dirs) {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				files[""] = filepath.Join(dir, name)
			}
			dropIns, _ := os.ReadDir(filepath.Join(dir, name+".d"))
			for _, file := range dropIns {
				if strings.HasSuffix(file.Name(), ".conf") && file.Name() != "zz-regent.conf" {
					files[file.Name()] = filepath.Join(dir, name+".d", file.Name())
				}
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(files)) {
		text, _ := os.ReadFile(files[key])
		for _, line := range restartLine.FindAllSubmatch(text, -1) {
			value = string(line[1])
		}
	}
	if value == "no" {
		return ""
	}
	return value
}
