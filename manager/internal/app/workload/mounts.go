package workload

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// The program of a check may lie on a mount that comes with the app. A standby can't see such a program, and is
// fit all the same. disks.go handles the key "mount". regent recognises other mounts by their empty mount points.

// mayMount reports whether the start of an app may mount something. A unit can require mounts, and any other
// app needs a cleanup to remove its mount.
func mayMount(app config.App) bool { return app.Unit != "" || len(app.Cleanup.Command) > 0 }

// groupMayMount reports whether an app that starts earlier in the group may mount something.
func (d Definition) groupMayMount() bool {
	group := d.Config.Together(d.Name)
	return slices.ContainsFunc(group[:max(slices.Index(group, d.Name), 0)], func(name policy.App) bool {
		earlier, ok := d.Config.App(name)
		return ok && mayMount(*earlier)
	})
}

// unlessMountedLater leaves out the files that a mount may still bring.
func (d Definition) unlessMountedLater(all Problems) (left Problems) {
	for _, p := range all {
		file, hasPath := errors.AsType[*fs.PathError](p.Err)
		p.mountable = hasPath
		if d.Runs || !hasPath || !errors.Is(file, fs.ErrNotExist) || !belowMountPoint(file.Path) {
			left = append(left, p)
		}
	}
	return left
}

// belowMountPoint reports whether the part of a path that exists ends in an empty directory. The directories
// for programs that are empty on a new machine don't count.
func belowMountPoint(path string) bool {
	dir := filepath.Dir(path)
	f, err := os.Open(dir + "/")
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) && dir != path && belowMountPoint(dir)
	}
	defer func() { _ = f.Close() }()
	_, err = f.Readdirnames(1)
	forPrograms := slices.Contains([]string{"/opt", "/home", "/root"}, dir) || filepath.Dir(dir) == "/usr/local" || slices.Contains([]string{"bin", "sbin"}, filepath.Base(dir))
	return err == io.EOF && !forPrograms
}

// Lasting returns the problems that can't vanish merely because the app's mounts are removed.
func (all Problems) Lasting() Problems {
	return slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.mountable })
}
