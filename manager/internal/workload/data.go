package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/manager/internal/stamps"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy/config"
)

// data is the promise that the app starts only on its own data. It comes after the disks, and before all that others can see.
type data []stamps.Dir

// dataOf gives every app this resource: one that has lost the key "data" may still have a record.
func dataOf(d Definition) []Resource { return []Resource{d.stamped()} }

// stamped returns the directories that get a stamp.
func (d Definition) stamped() (dirs data) {
	for _, m := range d.Mounts {
		if !m.Disposable && !slices.Contains(strings.Split(m.Options, ","), "ro") {
			dirs = append(dirs, stamps.Dir{Name: m.Path, Locate: d.locator(config.Storage(m.Path)), Mount: true})
		}
	}
	for _, s := range d.Data {
		dirs = append(dirs, stamps.Dir{Name: string(s), Locate: d.locator(s), MaxLag: d.MaxLag, Late: disks{d}.groupMayAttach()})
	}
	return dirs
}

func (d Definition) locator(s config.Storage) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		if s.IsVolume() {
			return d.volumeDir(ctx, string(s))
		}
		return string(s), nil
	}
}

// volumeDir returns the directory of a volume of the app's Compose project, or "" if the volume does not exist yet.
// A standby calls it every few seconds, and the owner once a second while the volume is empty.
func (d Definition) volumeDir(_ context.Context, name string) (string, error) {
	return "", fmt.Errorf("regent can't find the directory of the volume %s. Name that directory in data", name)
}

func (data) Refusal() error { return nil }

// Problems has none, because they depend on the store. A standby reports them with VisibleData.
func (data) Problems() Problems { return nil }

func (dirs data) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	if h.Stamps == nil {
		return nil, nil
	}
	return h.Stamps.Take(i, s, dirs)
}

// VisibleData returns the directories that a node can judge without a start.
func (w Workload) VisibleData() []stamps.Dir {
	return slices.DeleteFunc(w.def.stamped(), func(d stamps.Dir) bool { return d.Mount })
}

// HasStamps reports whether a start judges any directory.
func (w Workload) HasStamps() bool { return len(w.def.stamped()) > 0 }
