package unit

import (
	"path/filepath"
	"slices"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
)

var instance = lazy.Compile(`@.*\.`)

// IsPackaged reports whether a package has brought a unit, its template, or the script from which systemd generates it.
func IsPackaged(name string) bool {
	name = filepath.Base(disk.WithoutLinks(filepath.Join("/etc/systemd/system", name))) // it may be an alias
	template := instance.ReplaceAllString(name, "@.")
	script := name[:len(name)-len(filepath.Ext(name))]
	files := []string{"/usr/lib/systemd/system/" + template, "/lib/systemd/system/" + template, "/etc/init.d/" + script}
	return slices.ContainsFunc(files, func(file string) bool { return !disk.Missing(file) })
}
