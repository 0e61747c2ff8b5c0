package compose

// Do the named volumes of this machine match the files? And how does Project.VolumeDir put them on a disk?
//
// A moved volume keeps its name, and is bound to a directory on the disk. So other tools still find it. And if somebody removes
// the key, the volume differs from the files, and the app does not start on an empty one.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/regent/regent/manager/internal/app/lacks"
)

// moveVolumes gives a directory to each volume for which the files choose no place. It is named after the volume's key,
// because Docker's name has that of the project, which a node may get wrong.
func (m Model) moveVolumes() {
	for key, r := range m.Volumes {
		if m.VolumeDir != "" && !r.External && r.equals(backing{}) {
			r.moved, r.Options = true, map[string]string{"type": "none", "o": "bind", "device": path.Join(m.VolumeDir, key)}
			m.Volumes[key] = r
		}
	}
}

func (m Model) checkVolumes(ctx context.Context, d Daemon) error {
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(m.Volumes)) {
		if _, err := m.checkVolume(ctx, d, m.Volumes[key]); err != nil {
			errs = append(errs, err)
		}
	}
	return lacks.Join(errs...)
}

// checkVolume refuses a volume that exists with other options, because compose would go on with it. It reports whether
// an empty local volume is in the way of a moved one. The error quotes no options, which may have a password.
func (m Model) checkVolume(ctx context.Context, d Daemon, r resource) (inTheWay bool, _ error) {
	made, dir, err := d.volume(ctx, r.Name)
	switch {
	case r.External, errors.Is(err, ErrNotFound), err == nil && made.equals(r.backing):
		return false, nil
	case err != nil:
		return false, err
	case !r.moved || !made.equals(backing{}):
		return false, fmt.Errorf("the volume %s exists with another driver or other driver_opts than the files say. If the volume is right, correct the files or volume_dir. "+
			"Otherwise stop the project, copy the data to its new place, and run: docker rm $(docker ps -aqf volume=%[1]s); docker volume rm %[1]s", r.Name)
	case !isEmpty(dir):
		return false, fmt.Errorf("volume_dir would hide the data in the local volume %s. Stop the project, mount the disk, and run: mkdir -p %s && mv -T %s %s. "+
			"Then unmount the disk. If the disk has the data already, move this copy elsewhere", r.Name, quoted(m.VolumeDir), quoted(dir), quoted(r.Options["device"]))
	}
	other, err := m.otherContainer(ctx, d, "volume", r.Name)
	if other != "" {
		return false, fmt.Errorf("the container %s uses the local volume %s, which volume_dir replaces. Run: docker rm %[1]s", other, r.Name)
	}
	return err == nil, err
}

// isEmpty is false for a directory that can't be read.
func isEmpty(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return dir != "" && errors.Is(err, fs.ErrNotExist)
	}
	defer func() { _ = f.Close() }()
	_, err = f.Readdirnames(1)
	return err == io.EOF
}

// hasVolumeToMove reports whether the container must go before placeVolumes, because Docker removes no volume that is in use.
func (m Model) hasVolumeToMove(c Container) bool {
	for _, r := range m.Volumes {
		if r.moved && slices.ContainsFunc(c.Mounts, func(old mounted) bool { return old.Name == r.Name }) {
			return true
		}
	}
	return false
}

// placeVolumes prepares the moved volumes for compose. The disk must be mounted.
func (m Model) placeVolumes(ctx context.Context, d Daemon) error {
	for _, r := range m.Volumes {
		inTheWay, err := m.checkVolume(ctx, d, r) // again, because the containers may have written when they stopped
		if inTheWay {
			err = d.change(ctx, "DELETE", "/volumes/"+r.Name, "")
		}
		if err == nil && r.moved {
			err = os.MkdirAll(m.VolumeDir, 0o700)
		}
		if err == nil && r.moved {
			err = os.MkdirAll(r.Options["device"], 0o755)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// confirmMoved returns an error if a running container has got Docker's own directory in place of the disk. Docker binds
// a volume only for its first user, and does not notice when the unmount of the disk removes that mount.
func (m Model) confirmMoved(c Container) error {
	for _, r := range m.Volumes {
		for _, at := range c.Mounts {
			inside := fmt.Sprintf("/proc/%d/root%s", c.State.Pid, at.Destination)
			if r.moved && at.Name == r.Name && !sameFile(inside, r.Options["device"]) && sameFile(inside, at.Source) {
				return fmt.Errorf("the volume %s of %s is not bound to the disk. Look for new files in %s, and restart Docker", r.Name, c.Name, at.Source)
			}
		}
	}
	return nil
}
