package workload

// The data of a Compose project: its volumes and bind mounts.

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/standby"
)

// volumeLocator finds a volume of the key "data". With d.Runs, it serves one instance. Otherwise the volume, or a file that
// describes it, may be on a disk that only a start brings.
func (d Definition) volumeLocator(name config.Storage) func(context.Context) (string, error) {
	if d.Runs && d.CopyEvery > 0 { // the copies must find the directory that the instance has
		return d.project().CopiedVolume(name, true).Dir
	}
	return d.locatorOf(d.project().Volume(name, d.Runs).Dir)
}

func (d Definition) locatorOf(find func(context.Context) (string, error)) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		dir, err := find(ctx)
		if d.comesWithFirstCopy(err) { // the project has never been here, and so its volumes are empty
			return "", nil
		}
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

// withCopiedVolumes lets the copies find and make the volumes, whatever state the project's files are in.
func (d Definition) withCopiedVolumes(data storage.Data) storage.Data {
	var volumes []*compose.CopiedVolume
	for i, dir := range data.Dirs {
		if name := config.Storage(dir.Name); name.IsVolume() && d.CopyEvery > 0 {
			volume := d.project().CopiedVolume(name, false)
			data.Dirs[i].Locate, volumes = d.locatorOf(volume.Dir), append(volumes, volume)
		}
	}
	data.HasProject = d.projectData() != ""
	data.MakeVolumes = func(ctx context.Context) error {
		var errs []error
		for _, volume := range volumes {
			errs = append(errs, volume.Make(ctx))
		}
		return cmp.Or(errs...)
	}
	return data
}

// projectData returns the directory of the key "data" whose copies bring the project's file, or "".
func (d Definition) projectData() string {
	for _, dir := range d.DataPaths() {
		if d.Compose != "" && d.CopyEvery > 0 && appdata.Contains(dir, d.Compose) {
			return dir
		}
	}
	return ""
}

// DataPaths returns the key "data" without its volumes.
func (d Definition) DataPaths() []string { return dirsOf(config.App{Data: d.Data}) }

// comesWithFirstCopy reports whether err only misses a file of the project, on a machine that has nothing of it yet.
func (d Definition) comesWithFirstCopy(err error) bool {
	file, hasPath := errors.AsType[*fs.PathError](err)
	dir := d.projectData()
	if !hasPath || !errors.Is(file, fs.ErrNotExist) || dir == "" || !appdata.Contains(dir, file.Path) {
		return false
	}
	entries, err := os.ReadDir(dir)
	return err == nil && len(entries) == 0 || errors.Is(err, fs.ErrNotExist)
}

// ProblemsAfterFirstCopy is Problems for a machine that may first stand by. It leaves out what the first copy brings.
func (w Workload) ProblemsAfterFirstCopy() Problems {
	return slices.DeleteFunc(w.Problems(), func(p Problem) bool { return !w.def.Runs && w.def.comesWithFirstCopy(p.Err) })
}

// AwaitsProject reports whether this machine needs a first copy to have the project. It blocks if a disk hangs.
func (w Workload) AwaitsProject() bool {
	_, err := os.Stat(w.def.Compose)
	return w.def.comesWithFirstCopy(err)
}

// Gaps is the result of StorageGaps.
type Gaps = compose.Gaps

// StorageGaps compares the app's Compose project with its keys "mount", "data" and "disposable". It blocks if a disk hangs.
func (w Workload) StorageGaps(moves bool) (compose.Gaps, error) {
	d := w.def
	declared := compose.Declared{Data: d.Data, Disposable: d.Disposable, File: d.Compose, Copies: d.CopyEvery > 0}
	declared.Moves = moves && !d.Schedule.IsSet()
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
func (d Definition) project() compose.App { return d.process().Project() }
