package workload

// Does the key "data" name all of the app's files, and only directories?

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
)

// diskSearchMax is short, because an open directory delays the unmount.
const diskSearchMax = 300 * time.Millisecond

// LinksOut returns the links in the app's data and on its disks whose targets would stay behind in a move. It returns what
// it has found when ctx ends, but blocks if a disk hangs.
func (w Workload) LinksOut(ctx context.Context) []appdata.Link {
	d := w.def
	if d.Compose != "" { // its links are meant inside a container, and StorageGaps names all that a container can keep
		return nil
	}
	dirs := dirsOf(d.App)
	if len(dirs) == 0 {
		return nil
	}
	moving := slices.Clone(dirs)
	for _, name := range d.Config.Together(d.Name) {
		if member, ok := d.Config.App(name); ok {
			moving = append(moving, dirsOf(*member)...)
		}
	}
	for i, dir := range moving {
		moving[i] = realPath(dir)
	}
	if len(d.disksAtStart()) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, diskSearchMax)
		defer cancel()
	}
	except := map[string]appdata.Except{}
	for _, dir := range w.VisibleData() {
		except[dir.Name] = dir.Except
	}
	return storage.FindLinks(ctx, dirs, moving, except)
}

// dirsOf returns the paths in the keys "data" and "mount".
func dirsOf(app config.App) (dirs []string) {
	for _, s := range app.Data {
		if !s.IsVolume() {
			dirs = append(dirs, string(s))
		}
	}
	for _, m := range app.Mounts {
		dirs = append(dirs, m.Path)
	}
	return dirs
}

// CheckDataKind refuses a plain file in the key "data". A standby may lack the directory. It blocks if a disk hangs.
func (w Workload) CheckDataKind() error {
	for _, s := range w.def.Data {
		if s.IsVolume() {
			continue
		}
		info, err := os.Stat(string(s))
		if errors.Is(err, syscall.ENOTDIR) || err == nil && !info.IsDir() {
			return fmt.Errorf("its data %q is not a directory. Put the file into a directory of the app alone, and name that in data", s)
		}
	}
	return nil
}
