package compose

// Where are the volumes and bind mounts of a project on this machine? storage.go has the rules.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/config"
)

// inventory is one look at the storage of a project.
type inventory struct {
	daemon Daemon
	model  Model
	stores []store
}

// inventory needs the images only for the anonymous volumes. A named one must get its copies while an image is still on its way.
func (p Project) inventory(ctx context.Context, onlyNamed bool) (in inventory, err error) {
	if in.daemon, err = p.Connect(ctx); err != nil {
		return in, err
	}
	info, err := in.daemon.info(ctx, p.routine)
	if err != nil {
		return in, err
	}
	if in.model, err = p.load(ctx, in.daemon); err != nil {
		return in, err
	}
	if err := in.model.findImages(ctx, in.daemon); err != nil && !(onlyNamed && errors.Is(err, ErrNoImage)) {
		return in, err
	}
	for key, r := range in.model.Volumes {
		if !r.External { // Examine refuses other volumes that differ from the files
			continue
		}
		if r.backing, _, err = in.daemon.volume(ctx, r.Name); err != nil && !errors.Is(err, ErrNotFound) {
			return in, err
		}
		in.model.Volumes[key] = r
	}
	in.stores = in.model.stores(info.DockerRootDir)
	return in, nil
}

func (d Daemon) volume(ctx context.Context, name string) (_ backing, mountpoint string, _ error) {
	var v struct {
		Driver, Mountpoint string
		Options            map[string]string
	}
	err := d.get(ctx, "/volumes/"+name, &v)
	return backing{v.Driver, v.Options}, v.Mountpoint, err
}

// Gaps compares the project with what its app says. It blocks if a disk hangs.
func (p App) Gaps(d Declared) (Gaps, error) {
	ctx, cancel := context.WithTimeout(context.Background(), systemd.WorkMax)
	defer cancel()
	in, err := p.spec.inventory(ctx, false)
	if err != nil {
		return Gaps{}, err
	}
	return d.gaps(in.stores, lookAt), nil
}

// CheckVolumes returns the directories of the named volumes in the key "data", and why a volume can get no stamp.
// Check tells if the project can't be read.
func (p App) CheckVolumes(names []config.Storage, hurry bool) (dirs []string, refusal error) {
	ctx, cancel := context.WithTimeout(context.Background(), systemd.Patience(hurry))
	defer cancel()
	if in, err := p.spec.inventory(ctx, false); err == nil {
		for _, name := range names {
			s, err := stampable(in.stores, name)
			if s.dir != "" {
				dirs = append(dirs, s.dir)
			}
			refusal = cmp.Or(refusal, err)
		}
	}
	return dirs, refusal
}

func lookAt(path string) place {
	info, err := os.Stat(path)
	at := place{real: disk.WithoutLinks(path), missing: errors.Is(err, fs.ErrNotExist), file: err == nil && !info.IsDir()}
	at.shared = procinfo.MountAt(procinfo.Mounts(procinfo.Self), at.real).IsShared()
	return at
}

const (
	rereadEvery = recentMax       // how old a Volume's model may be
	askMax      = 5 * time.Second // how long a Volume that knows its directory waits for Docker, and how long an error holds
)

// Volume finds the directory of one volume. It is cheap to ask often.
type Volume struct {
	project Project
	name    config.Storage
	fixed   bool

	mu     sync.Mutex
	seen   inventory
	read   time.Time // of seen; zero before the first answer
	dir    string
	err    error
	failed time.Time // when err came
}

// Volume returns a finder. A fixed one reads the files only once, as an instance does.
func (p App) Volume(name config.Storage, fixed bool) *Volume {
	return &Volume{project: p.spec, name: name, fixed: fixed}
}

// Dir returns the volume's directory, or "" if Docker has not made it yet. While Docker is stopped, the last directory holds.
// Without one, Dir fails: a volume that nobody can see must not count as empty.
func (v *Volume) Dir(ctx context.Context) (string, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.fixed && v.err != nil && time.Since(v.failed) < askMax {
		return "", v.err
	}
	known := v.dir != "" && !disk.Missing(v.dir)
	due := v.read.IsZero() || !v.fixed && time.Since(v.read) > rereadEvery
	if due || !known {
		limit := systemd.WorkMax
		if known {
			limit = askMax
		}
		asking, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		if err := v.find(asking, due); err != nil && known && (errors.Is(err, ErrSilent) || asking.Err() != nil) {
			v.read = time.Now()
		} else if err != nil {
			v.dir, v.err, v.failed = "", err, time.Now()
			return "", err
		}
	}
	return v.dir, nil
}

// forget makes the next Dir read the files again.
func (v *Volume) forget() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.read, v.err = time.Time{}, nil
}

func isNamed(name config.Storage) bool { return !strings.Contains(string(name), ":") }

// inventory is a routine look if the last one has succeeded. A start or a command has its own Volume, and so gets new answers.
func (v *Volume) inventory(ctx context.Context) (inventory, error) {
	if v.read.After(v.failed) {
		p := v.project
		p.routine = true
		if in, err := p.inventory(ctx, isNamed(v.name)); err == nil {
			return in, nil
		}
	}
	return v.project.inventory(ctx, isNamed(v.name))
}

func (v *Volume) find(ctx context.Context, reread bool) error {
	if reread {
		now, err := v.inventory(ctx)
		if err != nil {
			return err
		}
		v.seen, v.read = now, now.model.readAt
	}
	s, err := stampable(v.seen.stores, v.name)
	if err != nil {
		return err
	}
	from, dir, err := v.seen.locate(ctx, s)
	if err = cmp.Or(err, from.refuseStamp(v.name)); err == nil {
		v.dir = dir
	}
	return err
}

// locate believes the daemon more than the files, because compose keeps a volume that exists. Only a start replaces one that VolumeDir moves.
func (in inventory) locate(ctx context.Context, s store) (from backing, dir string, err error) {
	if s.dockerName == "" {
		dir, err = in.locateAnonymous(ctx, s.name)
		return from, dir, err
	}
	if from, dir, err = in.daemon.volume(ctx, s.dockerName); errors.Is(err, ErrNotFound) || err == nil && in.model.Volumes[string(s.name)].moved {
		from, err = s.backing, nil
	}
	if from.kind() == bound { // Docker mounts it only while a container runs
		dir = disk.WithoutLinks(filepath.Clean(from.Options["device"]))
	}
	return from, dir, err
}

func (in inventory) locateAnonymous(ctx context.Context, name config.Storage) (dir string, _ error) {
	all, err := in.daemon.Containers(ctx, in.model)
	if err != nil {
		return "", err
	}
	volumes, err := in.model.anonymousVolumes(ctx, in.daemon, all)
	for _, v := range volumes {
		if v.Service+":"+v.Target != string(name) {
			continue
		} else if dir != "" {
			return "", fmt.Errorf("each container of the service %s has its own volume. Give them a named volume", v.Service)
		}
		_, dir, err = in.daemon.volume(ctx, v.Name)
	}
	return dir, err
}
