package workload

// The data of a Compose project: its volumes and bind mounts.

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/standby"
	"github.com/regent/regent/manager/internal/compose"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
)

// volumeLocator finds a volume of the key "data". With d.Runs, it serves one instance. Otherwise the volume, or a file that
// describes it, may be on a disk that only a start brings.
func (d Definition) volumeLocator(name config.Storage) func(context.Context) (string, error) {
	volume := d.project().Volume(name, d.Runs)
	return func(ctx context.Context) (string, error) {
		dir, err := volume.Dir(ctx)
		file, hasPath := errors.AsType[*fs.PathError](err)
		if !d.Runs && (d.onDisk(dir) || hasPath && (d.onDisk(file.Path) || d.groupMayMount() && belowMountPoint(file.Path))) {
			return "", storage.ErrLate
		}
		return dir, err
	}
}

// checkProject comes before the stamps. A node whose Docker has just stopped must not outdate the other copies,
// and its failure must end when Docker is back.
func (d Definition) checkProject(ctx context.Context) error {
	if d.Compose == "" || len(d.Data) == 0 {
		return nil
	}
	var err error
	if !async.Receive(ctx, async.Go(func() { err = d.project().Check(false) })) { // a disk may hang
		return context.Cause(ctx)
	}
	return err
}

// volumeProblems lets a reload refuse a wrong name in "data", or data that can't be copied, before it stops the app.
func (d Definition) volumeProblems() Problems {
	names := slices.DeleteFunc(slices.Clone(d.Data), func(s config.Storage) bool { return !s.IsVolume() })
	var dirs []string
	var err error
	if len(names) > 0 {
		dirs, err = d.project().CheckVolumes(names, d.Hurry)
	}
	if err != nil {
		return problemIf(err, "compose", d.Compose, checkup.BadUnit)
	}
	return unusableIf(d.checkAllCopied(dirs), "copy_every", "")
}

// MakeVolume creates a volume of the key "data" as compose would, if it is missing. It does nothing for a path.
func (w Workload) MakeVolume(ctx context.Context, name config.Storage) error {
	if !name.IsVolume() {
		return nil
	}
	return w.def.project().MakeVolume(ctx, name)
}

// StorageGaps compares the app's Compose project with its keys "mount", "data" and "disposable". It blocks if a disk hangs.
func (w Workload) StorageGaps() (compose.Gaps, error) {
	d := w.def
	declared := compose.Declared{Data: d.Data, Disposable: d.Disposable}
	_, declared.Moves = d.Config.Spec(d.Name)
	for _, m := range d.disksAtStart() {
		declared.Mounts = append(declared.Mounts, m.Path)
	}
	return d.project().Gaps(declared)
}

// neighbours returns the other Compose projects, which may make a network or a volume that this one uses.
func (d Definition) neighbours() (all []compose.Neighbour) {
	group := d.Config.Together(d.Name)
	earlier := group[:max(slices.Index(group, d.Name), 0)]
	for _, app := range d.Config.Apps {
		if app.Compose != "" && app.Name != d.Name {
			all = append(all, compose.Neighbour{Name: app.Name, Project: Definition{App: app, Routine: d.Routine}.project(), StartsFirst: slices.Contains(earlier, app.Name)})
		}
	}
	return all
}

func (d Definition) projectFingerprints() standby.Fingerprints {
	return d.project().Fingerprints(d.onDisk, func(file string) bool { return d.groupMayMount() && belowMountPoint(file+"/x") })
}

// project returns the Compose project outside of an instance.
func (d Definition) project() compose.App {
	c := d.process()
	p := compose.NewApp(c.Unit, c.Compose, c.VolumeDir, c.IdleEnv())
	if d.Routine {
		return p.Routine()
	}
	return p
}
