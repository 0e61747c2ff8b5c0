package workload

// May this machine copy the app's data? "regent config check" knows no links, no volumes, and no flags of the node.

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
)

// checkCopied returns why a directory of the app must be neither sent nor replaced. It blocks if a disk hangs.
func (d Definition) checkCopied(path string) error {
	dir := realPath(path)
	why := d.copyRefusal(dir)
	if why == "" {
		return nil
	}
	if dir != path {
		path += " leads to " + dir + ", which"
	}
	return fmt.Errorf("regent can't copy the data, because %s %s. Name a directory of the app alone, or remove copy_every", path, why)
}

// copyRefusal does not resolve the paths of other apps, whose disks may hang.
func (d Definition) copyRefusal(dir string) appdata.Refusal {
	if why := appdata.CheckDir(dir); why != "" {
		return why
	}
	for _, file := range d.nodeFiles() {
		entry := filepath.Join(realPath(filepath.Dir(file)), filepath.Base(file)) // a copy would also replace a link to the file
		if appdata.Overlap(dir, entry) || appdata.Overlap(dir, realPath(file)) {
			return appdata.Refusal("overlaps the node's own " + file)
		}
	}
	for _, app := range d.Config.Apps {
		if slices.ContainsFunc(app.Mounts, func(m config.Mount) bool { return appdata.Overlap(dir, m.Path) }) {
			return appdata.Refusal("overlaps a mount of " + app.Name)
		}
		if app.Name != d.Name && slices.ContainsFunc(app.Data, func(s config.Storage) bool { return appdata.Overlap(dir, string(s)) }) {
			return appdata.Refusal("overlaps the data of " + app.Name)
		}
	}
	return ""
}

func (d Definition) nodeFiles() []string {
	login := d.Config.NATS
	all := slices.Concat([]string{d.NodeDir, login.Creds, login.NKey, login.Key}, d.SecretFiles, d.Config.Files())
	for _, name := range slices.Sorted(maps.Keys(d.Config.Cookies)) {
		all = append(all, d.Config.Cookies[name].File)
	}
	return slices.DeleteFunc(all, func(file string) bool { return file == "" })
}

func realPath(path string) string {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	resolved, err := filepath.EvalSymlinks(absolute)
	if err != nil { // a standby may lack the directory
		return disk.WithoutLinks(absolute)
	}
	return resolved
}

// checkAllCopied examines the paths in the key "data", and the given directories of its volumes.
func (d Definition) checkAllCopied(dirs []string) error {
	if d.CopyEvery == 0 {
		return nil
	}
	for _, s := range d.Data {
		if !s.IsVolume() {
			dirs = append(dirs, string(s))
		}
	}
	var earlier []string
	for _, dir := range dirs {
		if err := d.checkCopied(dir); err != nil {
			return err
		}
		resolved := realPath(dir)
		i := slices.IndexFunc(earlier, func(other string) bool { return appdata.Overlap(resolved, other) })
		if i >= 0 {
			return fmt.Errorf("regent can't copy the data, because %s and %s overlap. Name only the outer directory", dirs[i], dir)
		}
		earlier = append(earlier, resolved)
	}
	return nil
}
