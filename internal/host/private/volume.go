package private

// Kubernetes mounts a volume with fsGroup like this: root owns the top directory, which has the setgid bit.
// At each mount, everything in the volume becomes writable for a group that the pod's user is in.

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/regent/regent/internal/host/disk"
)

const groupAccess fs.FileMode = 0o070

// volumeGroup returns the group of such a directory, or -1.
func volumeGroup(dir string) int {
	info, err := os.Stat(dir)
	groups, _ := os.Getgroups()
	if err != nil || info.Mode()&fs.ModeSetgid == 0 || !slices.Contains(append(groups, os.Getegid()), disk.Group(info)) {
		return -1
	}
	return disk.Group(info)
}

// InVolume returns dir, unless that is the top of a volume with fsGroup. This user can't close the top to
// others, so the result is then a directory inside.
func InVolume(dir string) string {
	used := func(dir string) bool { _, err := os.Lstat(filepath.Join(dir, "lock")); return err == nil } // data never moves
	info, err := os.Stat(dir)
	if err != nil || volumeGroup(dir) < 0 || used(dir) {
		return dir
	}
	if inside := filepath.Join(dir, "regent"); used(inside) || disk.Owner(info) == 0 && os.Geteuid() != 0 && info.Mode()&groupAccess == groupAccess {
		return inside
	}
	return dir
}

// Reclaim is like Tree, but takes the group's access to a volume away. Files in the suspect subdirectories
// keep their mode, so Open refuses them if the group can have changed them.
func Reclaim(dir string, suspect ...string) (string, error) {
	return walk(dir, func(path, inside string, info fs.FileInfo) error {
		if !info.IsDir() && slices.Contains(suspect, filepath.Dir(inside)) {
			return nil
		}
		return os.Chmod(path, info.Mode()&^groupAccess)
	})
}
